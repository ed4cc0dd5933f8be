"""Reads the files with which a vendor moves in, for the commands and the console alike."""
