"""The emails with statements and about credits."""
