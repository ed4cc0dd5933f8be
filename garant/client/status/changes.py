"""The status service's endpoint that says what has changed, so that open pages can reload."""

from garant.client.answer import Answer
from garant.client.endpoint import Endpoint


class Changes(Answer):
    """The subjects that have changed, such as "tickets"."""

    subjects: list[str]
    cursor: str


GET_CHANGES = Endpoint("GET", "/changes", Changes)
