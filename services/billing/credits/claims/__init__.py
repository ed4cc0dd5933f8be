"""Credits that the customer has to ask for."""
