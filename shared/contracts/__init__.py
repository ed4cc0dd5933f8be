"""The models and endpoints of each service's HTTP API, and the client that calls them."""
