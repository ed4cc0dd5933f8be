"""The demo: a monitored application that you can break, 90 days of history, and emails from a customer."""
