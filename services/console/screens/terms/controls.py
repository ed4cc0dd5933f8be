"""The controls of the editor, one for each field of the terms. `terms/controls.html` draws them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from decimal import Decimal
from typing import Any

import msgspec
from msgspec import NODEFAULT, Struct
from msgspec.structs import replace

from garant.terms import Plan, unpack_type
from services.console.screens.terms import field_values
from services.console.screens.terms.field_values import Kind
from shared.locales.locale import Locale
from shared.terms.fields import kinds
from shared.terms.fields.lookup import TermsField, fields_of
from shared.user_input.terms_values import format_decimal

_WIDGETS = {
    kinds.CHOICE: "select",
    kinds.YES_OR_NO: "select",
    kinds.ZONE: "zone",
    kinds.DAY_LENGTH: "decimal",
    kinds.BUSINESS_HOURS: "text",
    kinds.PERCENTAGES: "text",
    kinds.HOLIDAYS: "text",
    kinds.ALLOWANCE: "allowance",
    kinds.SEVERITY_LIST: "severities",
    kinds.CURRENCY: "text",
    kinds.PRICES: "rows",
    kinds.RULE: "rule",
    kinds.CLAIM: "claim",
    kinds.WEEK: "week",
    kinds.ALLOWANCE_TABLE: "allowances",
}
"""The widget for each kind of field. Other kinds get "rows", "group", "decimal" or "numeric"."""
_TEXTS = {
    kinds.ZONE: field_values.ZONE,
    kinds.DAY_LENGTH: field_values.DAY_LENGTH,
    kinds.BUSINESS_HOURS: field_values.BUSINESS_HOURS,
    kinds.PERCENTAGES: field_values.PERCENTAGES,
    kinds.HOLIDAYS: field_values.HOLIDAYS,
    kinds.CURRENCY: field_values.CURRENCY,
    kinds.CLAIM_DAYS: field_values.CLAIM_DAYS,
}
_SHARE = ("percent_of_fee", "hours_of_fee")


class Control(Struct, frozen=True, eq=False):
    """The form control for a field of the terms. `name` is its input's name, and `parts` its nested
    controls."""

    field: TermsField
    name: str
    widget: str
    parts: dict[str, Control]
    rule: str = ""
    """The name of the credit rule that this field belongs to, or "" if it belongs to none."""

    @property
    def switch(self) -> str:
        """The name of the checkbox that turns on an optional list or group; "" for any other control."""
        is_block = self.widget == "rows" or (
            self.field.kind.is_group and self.field.kind is not kinds.SECTION
        )
        return f"has-{self.name}" if is_block and not self.field.is_required else ""

    @property
    def ordered_parts(self) -> list[Control]:
        return _in_order(self.parts.values())

    def row(self, number: int) -> Control:
        """A row of this list as a group. The names of its inputs end with its number, as in "fee-2"."""
        parts = {key: replace(one, name=f"{one.name}-{number}") for key, one in self.parts.items()}
        return Control(replace(self.field, default=NODEFAULT), f"{self.name}-{number}", "group", parts)

    def rows(self, fields: Mapping[str, str]) -> list[Control]:
        """The form's current rows of this list, plus a new row if the button that adds one was pressed."""
        first, most = self.ordered_parts[0].name, self.field.max_length
        count = max([self.field.least_rows, *(n for n in range(most + 1) if f"{first}-{n}" in fields)])
        count += fields.get("then") == self.field.item
        return [self.row(number + 1) for number in range(min(count, most))]

    def used_rows(self, fields: Mapping[str, str]) -> list[Control]:
        """The rows that are not blank. If all are blank, returns the first, which must be filled in."""
        return [row for row in self.rows(fields) if row.is_used(fields)] or [self.row(1)]

    def follows_base(self, fields: Mapping[str, str]) -> bool:
        """Whether the plan in the form takes this field from the base terms."""
        return "open_plan" in fields and f"follows-{self.name}" in fields

    def has_two_columns(self, fields: Mapping[str, str]) -> bool:
        """Whether this table of deadlines has different times for the cloud and for on-premises."""
        cloud, on_premises = (
            [(fields.get(one.name), fields.get(f"{one.name}-unit")) for one in column.parts.values()]
            for column in self.parts.values()
        )
        return cloud != on_premises and fields.get("has-support") != "none"

    @property
    def shown(self) -> list[Control]:
        """The controls to render: this control or, for a group without an on/off checkbox, its members."""
        if self.widget != "group" or self.switch:
            return [self]
        return [one for part in self.ordered_parts for one in part.shown]

    @property
    def options(self) -> list[Control]:
        """The optional controls in this group, including those in its required subgroups."""
        parts = self.ordered_parts if self.widget == "group" else []
        return [one for part in parts for one in (part.options if part.field.is_required else [part])]

    @property
    def essentials(self) -> list[Control]:
        """The required fields in this group, without the `advanced` ones."""
        return _in_order(
            one for one in self.parts.values() if one.field.is_required and one not in self.advanced
        )

    @property
    def advanced(self) -> list[Control]:
        """The required fields in this group that few vendors change."""
        required = (one for one in self.parts.values() if one.field.is_required)
        return _in_order(one for one in required if one.field.heading == "fine_points")

    @property
    def rules(self) -> dict[str, list[Control]]:
        """The controls of each credit rule, by name. The rule "none" means an empty list of tiers."""
        names = (str(rule.__struct_config__.tag) for rule in self.field.classes)
        rules = {name: _in_order(one for one in self.parts.values() if one.rule == name) for name in names}
        return rules | {"none": []} if "tiers" in rules else rules

    @property
    def choices(self) -> dict[str, str]:
        """The options of a select: each submitted value, with the translation key of its label."""
        if self.widget == "rule":
            return {name: self.field.words.get(name, f"rule_{name}") for name in self.rules}
        if self.widget == "claim":
            ways = ("within", "within_months", "any_time")
            return {"": self.field.words[None]} | {one: f"claim_{one}" for one in ways}
        return {self.kind.write(value): text for value, text in self.field.choices.items()}

    @property
    def kind(self) -> Kind:
        """The parser and formatter for a single input. If the field is optional, blank means its default."""
        if self.field.is_required or self.field.kind in (kinds.CLAIM_DAYS, kinds.MONTHS):
            return self.required_kind
        return field_values.optional(self.required_kind, msgspec.to_builtins(self.field.default))

    @property
    def required_kind(self) -> Kind:
        """Like `kind`, for an input that must be filled in."""
        field = self.field
        if self.widget == "select":
            return _select({one: field.input_values.get(one, str(one)) for one in field.choices})
        if field.kind in _TEXTS or field.read is None:
            return _TEXTS[field.kind]
        number = field_values.decimal if self.widget == "decimal" else field_values.whole
        least, most = field.bounds
        kind = number(least, min(most, field.kind.form_most or most), field.read)
        if field.kind is kinds.PRICE:
            return kind._replace(write=lambda price: format_decimal(Decimal(price)))
        return kind

    @property
    def is_preset(self) -> bool:
        """Whether this control is a required select, which has a value before anybody chooses one."""
        return self.widget == "select" and self.field.is_required

    def has_error(self, errors: Mapping[str, str]) -> bool:
        """Whether this control, or one inside it, has an error."""
        # The field name of a row has a suffix such as "-2", and that of a switch has the prefix "has-".
        is_wrong = any(self.name in (name, *name.split("-")) for name in errors)
        return is_wrong or any(part.has_error(errors) for part in self.parts.values())

    def has_advanced_error(self, errors: Mapping[str, str]) -> bool:
        """Whether one of the `options` or `advanced` fields, which may be collapsed, has an error."""
        return any(one.has_error(errors) for one in self.options + self.advanced)

    def labelled_choices(self, locale: Locale) -> list[tuple[str, str]]:
        return [(sent, locale.text(key)) for sent, key in self.choices.items()]

    def is_used(self, fields: Mapping[str, str]) -> bool:
        """Whether somebody has filled in this control, or one inside it."""
        if self.switch:
            return self.switch in fields
        if self.widget == "severities":
            return any(f"{self.name}-{one}" in fields for one in self.field.choices)
        if self.parts and self.widget not in ("claim", "share"):
            return any(part.is_used(fields) for part in self.parts.values())
        return not self.is_preset and bool(fields.get(self.name, "").strip())


def _select(sent: dict[Any, str]) -> Kind:
    values = {text: value for value, text in sent.items()}
    return Kind(lambda typed: values[field_values.choice(*values).read(typed)], sent.__getitem__)


def _in_order(controls: Iterable[Control]) -> list[Control]:
    return sorted(controls, key=lambda one: one.field.position)


def _build_control(field: TermsField, prefix: str = "") -> Control:
    number = "decimal" if Decimal in unpack_type(field.annotation) else "numeric"
    widget = _WIDGETS.get(field.kind, "rows" if field.kind.is_rows else "group" if field.parts else number)
    inner = [] if widget == "text" else [*field.parts.values()]
    if field.kind is kinds.PRICES:
        inner = [
            replace(field, kind=kind, key=key, input_name=key, label=f"price_{key}", default=NODEFAULT)
            for key, kind in (("currency", kinds.CURRENCY), ("amount", kinds.PRICE))
        ]
    inner_prefix = field.prefix if widget == "rows" else prefix + field.prefix
    if widget == "rule":  # two rules that each have a share of the fee get an input each
        parts = [
            replace(one, rule=str(rule.__struct_config__.tag))
            for rule in field.classes
            for one in _join_share([_build_control(part, inner_prefix) for part in fields_of(rule).values()])
        ]
    else:
        parts = _join_share([_build_control(part, inner_prefix) for part in inner])
    parts.sort(key=lambda one: bool(one.parts) or one.widget == "severities")  # single inputs are read first
    by_key = {one.name if one.rule and one.widget == "share" else one.field.key: one for one in parts}
    return Control(field, prefix + field.input_name, widget, by_key)


def _join_share(parts: list[Control]) -> list[Control]:
    """Merges `percent_of_fee` and `hours_of_fee` into one control with a number and a unit. The first of the
    two fields provides its name, label and default unit."""
    if not (units := {one.field.key: one for one in parts if one.field.key in _SHARE}):
        return parts
    first = next(iter(units.values()))
    share = Control(replace(first.field, default=NODEFAULT), first.name, "share", units)
    return [*(one for one in parts if one.field.key not in units), share]


CONTROLS = {name: _build_control(section) for name, section in fields_of(Plan).items()}
