"""The support service: tickets that arrive by email or HTTP, first responses, logged work and contacts."""
