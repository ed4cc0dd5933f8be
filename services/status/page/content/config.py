"""The status page's YAML configuration. It gives components public ids and names, to hide the internal ones.

The page shows only the file's components, and the targets that staff have added to one of its groups. All
mistakes in the file are reported at once, each with its line, its path and the reason.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Collection, Iterable
from hashlib import sha256
from itertools import count
from pathlib import Path
from typing import Annotated, Any

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field, model_validator

from garant.choices import LANGUAGES, Language
from garant.events import TargetConfigured
from services.status.page.content.model import in_every_language
from shared.user_input.config import parse_model
from shared.user_input.last_good import last_good
from shared.user_input.words import fold_text
from shared.user_input.yaml_text import read_file

EXAMPLE = Path(__file__).parents[2] / "example.yaml"
"""The configuration of the demo application, which `garant up` shows."""


def _complete_texts(value: Any) -> Any:
    """Expands a text to all languages. Invalid values are passed through for pydantic to report."""
    if isinstance(value, str):
        return dict.fromkeys(LANGUAGES, value)
    if not isinstance(value, dict) or not value:
        return value
    return in_every_language(value) | value


def _check_not_empty(value: tuple[Any, ...]) -> tuple[Any, ...]:
    # Pydantic's min_length would also report a list as too short when its entries are invalid.
    if not value:
        raise ValueError("is empty; at least one must be there")
    return value


def _check_filled(value: dict[Language, str]) -> dict[Language, str]:
    if not all(text.strip() for text in value.values()):
        raise ValueError("is empty; write the name that your customers know")
    return value


_ID = r"^[a-z0-9-]{1,40}$"
_Id = Annotated[str, Field(pattern=_ID)]
"""The id of a component or group. It appears in public URLs."""
_Text = Annotated[str, Field(max_length=10_000)]
_Texts = Annotated[dict[Language, _Text], BeforeValidator(_complete_texts)]
_Name = Annotated[_Texts, AfterValidator(_check_filled)]
_Target = Annotated[str, Field(min_length=1, max_length=200)]
_Plan = Annotated[str, Field(min_length=1, max_length=200)]
_Url = Annotated[str, Field(pattern=r"^(https?://[!-~]+)?$"), AfterValidator(lambda url: url.rstrip("/"))]
_Contact = Annotated[
    str,
    Field(pattern=r"^((https?://|mailto:)[!-~]+|[!-~]+@[!-~]+)?$"),
    AfterValidator(
        lambda text: (
            text if not text or text.startswith(("http://", "https://", "mailto:")) else f"mailto:{text}"
        )
    ),
]
_EMPTY: dict[Language, str] = dict.fromkeys(LANGUAGES, "")


class _StrictModel(BaseModel):
    model_config = ConfigDict(extra="forbid", frozen=True, strict=True)


class ComponentConfig(_StrictModel):
    """A component, which is one row of the status page, and the targets whose state it shows."""

    id: _Id
    name: _Name
    description: _Texts = _EMPTY
    targets: Annotated[tuple[_Target, ...], Field(strict=False), AfterValidator(_check_not_empty)]


class GroupConfig(_StrictModel):
    """Components under a heading. A group without a name has no heading."""

    id: _Id = ""
    name: _Texts = _EMPTY
    components: Annotated[
        tuple[ComponentConfig, ...], Field(strict=False), AfterValidator(_check_not_empty)
    ] = ()
    """The group's components. They may be omitted, because targets can be added to a group in the console."""


def _number_groups(groups: tuple[GroupConfig, ...]) -> tuple[GroupConfig, ...]:
    """Gives each group that has no id an id from its position: group-1, group-2 and so on."""
    return tuple(
        group if group.id else group.model_copy(update={"id": f"group-{number}"})
        for number, group in enumerate(groups, 1)
    )


class PageConfig(_StrictModel):
    """The status page's configuration file. `url` is the page's URL and `contact` a link. Both may be ""."""

    vendor: _Text
    product: _Name
    url: _Url = ""
    contact: _Contact = ""
    language: Language = "fr"
    sla_page: bool | None = None
    """Which terms get an SLA page. None: the published terms. True: the built-in terms too. False: none."""
    public_plans: Annotated[tuple[_Plan, ...], Field(strict=False)] = ()
    """The plans that the SLA page shows in addition to the base terms."""
    groups: Annotated[
        tuple[GroupConfig, ...],
        Field(strict=False),
        AfterValidator(_check_not_empty),
        AfterValidator(_number_groups),
    ]

    _mistakes: tuple[str, ...] = ()

    @property
    def mistakes(self) -> tuple[str, ...]:
        """The mistakes in the current file. If there are any, this object holds the last good version."""
        return self._mistakes

    @model_validator(mode="after")
    def _check_unique(self) -> PageConfig:
        """Rejects a target listed twice in one component, and duplicate ids, whose URLs would clash."""
        names = [f"group {group.id}" for group in self.groups]
        names += [f"component {component.id}" for component in self.components]
        names += [f"target {target} of {one.id}" for one in self.components for target in one.targets]
        if repeated := sorted({name for name in names if names.count(name) > 1}):
            raise ValueError(f"{', '.join(repeated)}: appears twice; once is enough")
        return self

    @property
    def components(self) -> tuple[ComponentConfig, ...]:
        """Every component, in the order of the page."""
        return tuple(component for group in self.groups for component in group.components)

    @property
    def targets(self) -> frozenset[str]:
        """Every target that the page depends on."""
        return frozenset(target for component in self.components for target in component.targets)


def add_components(config: PageConfig, configured: Iterable[TargetConfigured]) -> PageConfig:
    """Returns `config` plus a component for each target that staff have put in a page group. Targets that
    `config` already shows are skipped. A target whose group no longer exists joins the last group.

    The component's id is the target's id, or is derived from it if that id is in `config` or unfit for a URL.
    The id never depends on other targets, because subscriptions and badges refer to it.
    """
    added: dict[str, list[ComponentConfig]] = {}
    groups = {group.id for group in config.groups}
    ids = {component.id for component in config.components}
    for event in sorted(configured, key=lambda one: (one.name.casefold(), one.target)):
        if event.page_group is None or event.target in config.targets:
            continue
        group = event.page_group if event.page_group in groups else config.groups[-1].id
        name = dict.fromkeys(LANGUAGES, event.name)
        component = ComponentConfig(id=public_id(event.target, ids), name=name, targets=(event.target,))
        added.setdefault(group, []).append(component)
    if not added:
        return config
    complete = tuple(
        group.model_copy(update={"components": (*group.components, *added.get(group.id, ()))})
        for group in config.groups
    )
    return config.model_copy(update={"groups": complete})


def public_id(name: str, taken: Collection[str] = ()) -> str:
    """Returns `name` if it is a valid public id and not `taken`, or else a stable id derived from `name`."""
    if name not in taken and re.fullmatch(_ID, name):
        return name
    # Existing links depend on this id, so letters that `new_id` transliterates are still dropped here.
    return f"{_make_id(_spell_umlauts(name))[:31]}-{sha256(name.encode()).hexdigest()[:8]}"


def new_id(name: str, taken: Collection[str]) -> str:
    """Makes an id such as "webshop-meier" from `name`, and appends a number if that id is `taken`."""
    wanted = _make_id(fold_text(_spell_umlauts(name)))
    ids = (wanted if number == 1 else f"{wanted}-{number}" for number in count(1))
    return next(one for one in ids if one not in taken)


def _spell_umlauts(name: str) -> str:
    return name.lower().replace("ä", "ae").replace("ö", "oe").replace("ü", "ue")


def _make_id(spelled: str) -> str:
    plain = unicodedata.normalize("NFKD", spelled).encode("ascii", "ignore").decode()
    return re.sub("[^a-z0-9]+", "-", plain).strip("-")[:36].rstrip("-") or "server"


def load(path: Path | None) -> PageConfig:
    """Loads the configuration from `path`, or the demo's if `path` is None. Raises ConfigurationInvalid."""
    path = path or EXAMPLE
    return parse(read_file(path, "; set GARANT_STATUS_CONFIG to what says what is public"), path.name)


def load_last_good(path: Path | None, home: Path) -> PageConfig:
    """Like `load`, but falls back to the file's last good version, if any, when the file has mistakes."""
    usable, mistakes = last_good(path, load, home) if path else (None, ())
    config = load(usable)
    config._mistakes = mistakes
    return config


def parse(text: str, name: str) -> PageConfig:
    """Parses a YAML configuration. `name` is the file's name in errors. Raises ConfigurationInvalid."""
    return parse_model(PageConfig, text, name, "`vendor:` and `groups:`")
