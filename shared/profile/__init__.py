"""The vendor's names, logo, colour and region, for the services that show them."""
