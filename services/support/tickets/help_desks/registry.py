"""The help desks that Garant knows. Their modules are loaded only when they are used."""

from __future__ import annotations

from collections.abc import Callable
from importlib import import_module
from types import ModuleType

from msgspec import Struct

from services.support.settings import SupportSettings


class HelpDesk(Struct, frozen=True):
    """A supported help desk. `name` is its package, whose module `diagnosis` must define `diagnose`. If the
    desk is polled, the module `source` must define the class `Source`."""

    name: str
    title: str
    is_on: Callable[[SupportSettings], bool]
    is_polled: bool = False

    def load(self, module: str) -> ModuleType:
        return import_module(f"{__package__}.{self.name}.{module}")


HELP_DESKS = (
    HelpDesk("zammad", "Zammad", lambda settings: bool(settings.zammad_secret.get_secret_value())),
    HelpDesk("zendesk", "Zendesk", lambda settings: bool(settings.zendesk_url), is_polled=True),
)


def desks_in_use(settings: SupportSettings) -> list[HelpDesk]:
    return [desk for desk in HELP_DESKS if desk.is_on(settings)]
