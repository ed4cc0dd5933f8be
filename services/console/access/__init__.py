"""Who may use the console: signing in, sessions and roles."""
