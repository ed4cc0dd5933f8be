"""Monthly statements, and the emails with them and about credits."""
