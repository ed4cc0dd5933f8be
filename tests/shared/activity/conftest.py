"""Billing, support and status answer at their addresses."""

from tests.shared.kit.three_apis import engines, kind

__all__ = ["engines", "kind"]
