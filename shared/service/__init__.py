"""What every service starts with: its runner, its health server, and the certificates that it watches."""
