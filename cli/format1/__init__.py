"""All that knows format 1, the first release: its data is converted once, and its names lead to today's."""
