"""Events that had no effect, because they were rejected or could not be read, until staff resolve them."""
