"""Alembic's entry: migrations run on the connection `database.migrate` gives, in its transaction."""

from __future__ import annotations

from alembic import context

from services.billing.customers.seller import store  # noqa: F401 (it adds its table to the metadata)
from services.billing.restore import tables as restore_tables  # noqa: F401 (it adds its tables to the metadata)
from services.billing.statements.emails import tables  # noqa: F401 (the same)
from services.billing.tables import metadata

context.configure(connection=context.config.attributes["connection"], target_metadata=metadata)
context.config.attributes["is_new"] = not context.get_context().get_current_heads()
context.run_migrations()
