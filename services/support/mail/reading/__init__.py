"""Parses incoming emails to find their content, their sender and the thread that they belong to."""
