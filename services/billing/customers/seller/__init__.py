"""The seller's details in the database, which apply if no settings file is configured."""
