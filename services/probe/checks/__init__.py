"""The kinds of check, and how each finds and reaches its target."""
