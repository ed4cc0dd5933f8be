"""The routes of reply templates: frequent answers in each language, which staff edit before sending."""

from __future__ import annotations

from itertools import groupby
from typing import Annotated

from fastapi import APIRouter, Path, Response
from sqlalchemy import Connection, Engine, delete, insert, select

from garant.client.fields import ID
from garant.client.support.staff import ReplyTemplate, TemplateText
from services.support.tables import reply_templates
from shared.database import lock_name, read_transaction, write_transaction
from shared.requests.support.staff import PutReplyTemplate

TemplateId = Annotated[str, Path(pattern=ID)]


def reply_template_routes(engine: Engine) -> APIRouter:
    routes = APIRouter(prefix="/reply-templates", tags=["tickets"])

    @routes.get("")
    def list_all() -> list[ReplyTemplate]:
        """Every template in each of its languages."""
        with read_transaction(engine) as connection:
            return _list_templates(connection)

    @routes.put("/{template}")
    def put(template: TemplateId, body: PutReplyTemplate) -> ReplyTemplate:
        """Create or replace the template. Languages that are left out are deleted."""
        rows = [
            {"template": template, "language": language, **text.model_dump()}
            for language, text in body.texts.items()
        ]
        with write_transaction(engine) as connection:
            lock_name(connection, f"reply template {template}")
            _delete_template(connection, template)
            connection.execute(insert(reply_templates), rows)
        return ReplyTemplate(template=template, texts=body.texts)

    @routes.delete("/{template}", status_code=204, response_class=Response)
    def remove(template: TemplateId) -> None:
        """Delete the template in all languages."""
        with write_transaction(engine) as connection:
            _delete_template(connection, template)

    return routes


def _list_templates(connection: Connection) -> list[ReplyTemplate]:
    rows = connection.execute(select(reply_templates).order_by(reply_templates.c.template))
    return [
        ReplyTemplate(
            template=template,
            texts={row.language: TemplateText(title=row.title, text=row.text) for row in texts},
        )
        for template, texts in groupby(rows, key=lambda row: row.template)
    ]


def _delete_template(connection: Connection, template: str) -> None:
    connection.execute(delete(reply_templates).where(reply_templates.c.template == template))
