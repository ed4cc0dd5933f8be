"""Usage fees: they raise the fee that credits are a share of, and are on no invoice of Garant."""
