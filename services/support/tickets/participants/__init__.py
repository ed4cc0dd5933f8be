"""Who takes part in a ticket, and so gets its emails."""
