"""The state that keeps alerts and notifications from being sent twice or too often."""
