"""`garant server`: production on one server, with systemd and Caddy."""
