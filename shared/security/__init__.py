"""Where requests come from, and how long the certificates that Garant depends on are valid."""
