"""A ticket's participants, who get its emails, and the erasure of a person from all tickets."""
