"""As much of a browser as it takes to tell whether a page can be used."""
