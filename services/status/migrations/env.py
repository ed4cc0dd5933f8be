"""Alembic's entry point. Migrations run on the connection and in the transaction of `database.migrate`."""

from __future__ import annotations

from alembic import context

from services.status.tables import metadata

context.configure(connection=context.config.attributes["connection"], target_metadata=metadata)
context.run_migrations()
