"""The services of Garant, each in a package of its own."""
