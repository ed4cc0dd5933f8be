"""For `garant target add --if-changed`: checks whether the target exists with the same settings."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from pydantic import ValidationError

from garant.client import STATUS, read_refusal
from garant.client.status.targets import TargetDetailsResponse, TargetResponse
from garant.errors import OperatorError
from services.status.page.content.config import new_id
from services.status.registry.targets.checks import describe_checks, merge_checks
from shared.locales.mistakes import word_in_english
from shared.requests.status.targets import NewTarget


def find_existing(
    search: Callable[[str], list[TargetResponse]], name: str, target_id: str | None
) -> TargetResponse | None:
    """Returns the monitored target that has this name or id. `search` lists the targets that match a text.
    Without `target_id`, the id is derived from the name: "Shop" gives shop. So a target is still found after
    somebody has renamed it in the console, and a pipeline does not add it again as shop-2."""
    name, wanted_id = name.strip(), target_id or new_id(name, ())
    by_id = [target for target in search(wanted_id) if target.source and target.target == wanted_id]
    by_name = [target for target in search(name) if target.name.casefold() == name.casefold()]
    added, in_file = (
        [target for target in by_name if target.source == source] for source in ("console", "file")
    )
    return next(iter(by_id + added if target_id else added + in_file + by_id), None)


def check_same_settings(existing: TargetDetailsResponse, body: dict[str, Any]) -> None:
    """Raises OperatorError, with the differences, unless the request `body` describes the existing target."""
    if existing.source == "file":
        raise OperatorError(
            f"{existing.target} is in the configuration file of the agents, so its settings cannot be "
            "compared. Manage it there, or give another --id to add a second target."
        )
    old, new = _flatten(dict(existing)), _flatten({"target": existing.target} | _as_stored(body))
    differences = "\n".join(
        f"* {key}: {_format_change(key, old.get(key), new.get(key))}"
        for key in old | new
        if old.get(key) != new.get(key)
    )
    if differences:
        raise OperatorError(
            f"Target {existing.target} exists with other settings (present -> yours):\n{differences}\n"
            f"Nothing was changed. Correct this command, or run `garant target change {existing.target}`. "
            "A second target needs its own name and --id."
        )


def _as_stored(body: dict[str, Any]) -> dict[str, Any]:
    """Applies the status service's defaults and spellings, such as https:/ for https:443/."""
    try:
        new = NewTarget.model_validate({key: value for key, value in body.items() if value is not None})
    except ValidationError as error:  # its own text would quote the input, which may be a secret header
        mistakes = [{"loc": ("body", *one["loc"]), "msg": word_in_english(one)} for one in error.errors()]
        raise read_refusal(STATUS.name, 422, {"detail": mistakes}) from None
    checks = describe_checks(*merge_checks(new.checks, None))
    return new.model_dump(exclude_none=True) | {"checks": [check.model_dump() for check in checks]}


def _flatten(target: dict[str, Any]) -> dict[str, Any]:
    """Gives each setting a key, like "check tcp:22 timeout_s". Sorts lists, whose order has no effect."""
    settings = {field: target.get(field) for field in NewTarget.model_fields}
    for check in settings.pop("checks") or ():
        key, options = f"check {check['check']}", {"path": check.get("path"), **check.get("options", {})}
        settings[key] = "required" if check["required"] else "optional"
        options |= {
            f"header {header['name'].lower()}": header["value"] for header in options.pop("headers", ())
        }
        settings |= {f"{key} {option}": value for option, value in options.items()}
    return {key: sorted(set(value)) if isinstance(value, list) else value for key, value in settings.items()}


def _format_change(key: str, old: object, new: object) -> str:
    if " header " in key or key.endswith(" ca_pem"):  # these values do not belong in a pipeline's log
        return "differs"
    return " -> ".join(
        "none" if value is None else json.dumps(value, ensure_ascii=False) for value in (old, new)
    )
