"""Manages who takes part in a ticket and so gets its emails. Also erases a person from all tickets."""
