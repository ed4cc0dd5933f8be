"""Reads user input: values, tables and configuration files. docs/reference/imports.md lists the formats.

Import the modules directly, because some load large libraries that would slow down short commands.
"""
