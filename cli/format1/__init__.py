"""Support for format 1, the first release: converts its installations, backups and files."""
