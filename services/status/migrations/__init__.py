"""The Alembic migrations of the status database."""
