"""The promises of an SLA page, each in the file named after it."""
