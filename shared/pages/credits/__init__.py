"""A credit's explanation and evidence, as both the console and the portal show them."""
