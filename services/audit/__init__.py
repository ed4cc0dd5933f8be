"""Answers questions from the journal. The status service's process serves them, and commands call them
too."""
