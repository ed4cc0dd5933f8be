"""How contacts sign in to the portal: links by email, and the sessions that they start."""
