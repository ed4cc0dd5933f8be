"""Alembic's entry point. Runs the migrations inside the transaction that `database.migrate` has opened."""

from __future__ import annotations

from alembic import context

from services.billing.tables import metadata

context.configure(connection=context.config.attributes["connection"], target_metadata=metadata)
context.config.attributes["is_new"] = not context.get_context().get_current_heads()
context.run_migrations()
