"""A minimal browser, with just enough features to decide whether a page can be used."""
