"""The public status page's configuration and data model, and the endpoints that expose them."""
