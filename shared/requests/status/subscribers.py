"""The bodies of requests about the status page's subscribers."""

from __future__ import annotations

from pydantic import Base64Bytes, Field

from garant.choices import Language
from shared.requests.request_body import RequestBody
from shared.user_input.sheets.hidden_rows import HiddenRows
from shared.web.api import Text


class SubscriberSearch(RequestBody):
    search: Text = Field(description="A part of an address, in any case")


class ImportSubscribers(RequestBody):
    file: Base64Bytes = Field(description="A CSV or xlsx file")
    dry_run: bool
    language: Language | None = Field(None, description="For rows without one of ours. Default: the page's")
    components: dict[str, str] = Field(
        {}, description="What the file's components mean: a component's id, * for all, or - for none"
    )
    columns: dict[str, str] = Field(
        {}, description='What headers mean, like {"Left": "unsubscribed_at"}. An empty text ignores a column'
    )
    hidden_rows: HiddenRows | None = Field(
        None,
        description="What to do with a workbook's hidden and struck-through rows. Required if it has any",
    )
    list_undecided: bool = Field(
        False,
        description="If columns or rows stop the import, answer with `undecided_columns` or `undecided_rows` "
        "instead of 422",
    )
