"""The API's routes about tickets."""
