"""What people type and save: values, tables and configuration files. docs/reference/imports.md has the forms.

Import its modules directly: some load large libraries, for which a short command has no time.
"""
