"""The help desks that Garant knows. Their modules are loaded only when they are used."""

from __future__ import annotations

from collections.abc import Callable
from importlib import import_module
from types import ModuleType

from msgspec import Struct

from services.support.settings import SupportSettings


class HelpDesk(Struct, frozen=True):
    """A supported help desk. Its package `name` has `diagnosis.diagnose` and, if polled, `source.Source`."""

    name: str
    title: str
    is_on: Callable[[SupportSettings], bool]
    is_polled: bool = False

    def load(self, module: str) -> ModuleType:
        """Imports a module from this help desk's package."""
        return import_module(f"{__package__}.{self.name}.{module}")


HELP_DESKS = (
    HelpDesk("zammad", "Zammad", lambda settings: bool(settings.zammad_secret.get_secret_value())),
    HelpDesk("zendesk", "Zendesk", lambda settings: bool(settings.zendesk_url), is_polled=True),
)


def desks_in_use(settings: SupportSettings) -> list[HelpDesk]:
    """The help desks that the settings switch on."""
    return [desk for desk in HELP_DESKS if desk.is_on(settings)]
