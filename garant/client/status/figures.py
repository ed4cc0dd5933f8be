"""The base class of the response models for customers' figures and for alerts."""

from __future__ import annotations

from garant.client.answer import Answer, ConfigDict


class Figures(Answer):
    """An immutable response model. It ignores unknown fields, so that a newer service can add fields."""

    model_config = ConfigDict(frozen=True)
