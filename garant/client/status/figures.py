"""The base of the answers with customers' figures, and of alerts."""

from __future__ import annotations

from garant.client.answer import Answer, ConfigDict


class Figures(Answer):
    """A field that a newer service has added is ignored."""

    model_config = ConfigDict(frozen=True)
