"""A service whose PostgreSQL fails just after the migration ends with a message, not a traceback."""

from importlib import import_module

import pytest
from sqlalchemy import event

from cli.local.ports import free_port
from shared.database import DatabaseUnusable, migrate
from shared.restore import new_database
from shared.settings import KafkaSettings
from tests.kit.databases import empty_url


@pytest.mark.slow
@pytest.mark.parametrize("service", ["support", "billing"])
async def test_the_operator_is_told_what_to_do(service, tmp_path, clean_environment):
    def end_connection(_connection, _cursor, *_):
        return "SELECT pg_terminate_backend(pg_backend_pid())", {}

    def migrate_then_fail(engine, *arguments, **options):
        migrate(engine, *arguments, **options)
        event.listen(engine, "before_cursor_execute", end_connection, retval=True)

    app = import_module(f"services.{service}.app")
    clean_environment.setattr(new_database, "migrate", migrate_then_fail)
    with empty_url("postgresql", tmp_path) as url:
        settings = getattr(app, f"{service.title()}Settings")(database_url=url, port=free_port())
        with pytest.raises(DatabaseUnusable, match=f"The {service} database failed .* start {service} again"):
            await app.serve(settings, KafkaSettings(bootstrap=f"127.0.0.1:{free_port()}"), tmp_path)
