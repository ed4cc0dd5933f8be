"""How contacts sign in to the portal, and staff to the console: links, and the sessions that they start."""
