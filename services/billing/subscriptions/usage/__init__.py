"""Usage fees, which add to the fee from which credits are calculated. Garant does not invoice them."""
