"""The mailbox's server and the relay as the settings describe them, and logging in to them."""
