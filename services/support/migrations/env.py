"""Alembic's entry: migrations run on the connection `database.migrate` gives, in its transaction."""

from __future__ import annotations

from alembic import context

from services.support.inbox.backlog import tables  # noqa: F401 (it adds its tables to the metadata)
from services.support.installation.setup import api  # noqa: F401 (it adds its table to the metadata)
from services.support.mail_servers import refresh_tokens  # noqa: F401 (likewise)
from services.support.tables import metadata

context.configure(connection=context.config.attributes["connection"], target_metadata=metadata)
context.run_migrations()
