"""Who is in a ticket and gets its emails, and erasing a person from all tickets."""
