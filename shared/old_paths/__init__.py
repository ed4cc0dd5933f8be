"""Keeps the import paths of earlier releases working. Garant itself uses none of them."""
