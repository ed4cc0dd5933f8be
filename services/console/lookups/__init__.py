"""What several screens ask the services for."""
