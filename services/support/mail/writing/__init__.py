"""Turns a template and its values into the bytes of an email."""
