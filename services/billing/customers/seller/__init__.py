"""The seller who is stored in the database, where there is no settings file."""
