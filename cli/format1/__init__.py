"""Support for format 1, the first release: converts its data once, and maps its old names to today's."""
