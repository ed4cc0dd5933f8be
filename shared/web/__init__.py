"""HTTP: what all of Garant's servers have in common, and calls to other people's servers."""
