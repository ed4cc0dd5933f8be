"""Errors and warnings about terms ("findings") as translatable codes, with their English messages."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from decimal import Decimal
from typing import Any

from msgspec import UNSET, Struct
from msgspec.structs import replace

from garant.terms import Terms
from shared.terms.drafts.quota_currency import QUOTA_WARNING
from shared.user_input.terms_values import format_decimal
from shared.user_input.unknown_keys import KeyPath

MODEL_CHECKS = {
    "windows_not_excluded": ("windows need excluded", "windows"),
    "more_missed_than_periods": (r"\d+ of \d+ periods", "missed"),
    "requests_with_other_rule": ("measure: requests needs", "measure"),
    "requests_with_lengths": ("measure: requests has no outages; remove", "measure"),
    "requests_with_outage": (
        "measure: requests has no outages; set (the outage of plan (?P<plan>.+) to null)?",
        "outage",
    ),
    "worst_with_outage": ("targets: worst .*?set (the outage of plan (?P<plan>.+) to null)?", "outage"),
    "late_credit_with_two_rules": ("after excludes", "after"),
    "caps_with_same_span": ("two caps", "caps"),
}
"""Recognises the errors that the terms model itself raises. Maps a finding's code to a pattern for the start
of the error message, and to the key at fault."""
CONTRADICTIONS = {
    "outage_without_uptime": "needs an uptime promise; add `uptime`, or write `outage: null`",
    "plan_outage_without_uptime": "is null, but the plan has the base's `outage`, which needs an uptime "
    "promise; write `outage: null` in this plan too",
    "always_open_in_business_days": "{allowance} is in business days, but always_open has {severity}, which "
    "runs around the clock; give it in hours, or take {severity} out of always_open",
    "out_of_hours_in_business_days": "{allowance} is in business days, but these times run around the clock; "
    "give it in hours, or write null for the time in first_response",
    "tier_with_both_amounts": "has both percent_of_fee and hours_of_fee; keep one",
    "tier_without_amount": "needs percent_of_fee or hours_of_fee",
    "tiers_with_same_threshold": "an earlier tier is below {below_percent} % too, and only that one would "
    "count; keep one of them",
    "maintenance_not_excluded": "is about excluded maintenance, but `excluded` is false; write `excluded: "
    "true`, or remove it",
    "unknown_zone": "{zone!r} is not a time zone; use a name like Europe/Zurich",
    "misspelled_zone": "{zone!r} is not a time zone; did you mean {suggestion}?",
    "support_hardly_open": "with {weekly_minutes} minutes of support a week, a first response could take "
    "more than ten years; extend the support hours",
    "plan_name_not_plain": "has spaces around it, or characters that cannot be seen; remove them",
    "plan_names_alike": "is too much like plan {other!r} to tell them apart; rename one",
    "not_in_base": "is `base`, but the base does not have this field; write it out",
    "outage_cap_without_outage": "limits only the credits of `outage`, which is null; write `per: period`, "
    "or remove this cap",
    "late_credit_without_deadline": "no first response has a deadline, so none is ever late; give one a "
    "time, or remove this credit",
    "termination_above_target": "is above the target of {target_percent} %, so a period that met it would "
    "count as missed; lower it, or remove it",
    "resolution_before_response": "{allowance} ends before the {response_allowance} for the first response; "
    "both run from the ticket's receipt, so allow at least as long",
    "windows_all_week": "cover the whole week, so no downtime would ever count; shorten them, or add a "
    "`limit`",
    **dict.fromkeys(MODEL_CHECKS, "{reason}"),
}
"""The English messages for errors in terms, by code. The placeholders come from the finding's `values`."""
TRAPS = {
    "longer_outage_pays_less": "at a price of {price} a month, an outage of {hours} h {minutes} min earns "
    "{before}, and one that lasts a minute more only {after}, because `outage` credits it instead of "
    "`uptime`. If your page has one rule for all downtime, write `outage: null`",
    "tier_above_target": "a credit needs the target of {target_percent} % missed, so the tier below "
    "{below_percent} % pays nothing for an uptime from {target_percent} % to {below_percent} %",
    "tier_never_pays": "a credit needs the target of {target_percent} % missed, and then the tier below "
    "{instead_percent} % counts, so the tier below {below_percent} % never pays",
    "gap_below_target": "an uptime from {below_percent} % to just under {target_percent} % misses the target "
    "but earns nothing: from {from_minutes} to {to_minutes} minutes of downtime in {days} days",
    "lower_tier_pays_less": "at a price of {price} a month, the tier below {below_percent} % pays {after}, "
    "less than the {before} for the better uptime below {higher_percent} %. Only the lowest tier that was "
    "reached counts; tiers do not add up",
    "credit_of_nothing": "is 0, so this credit is always nothing",
    "target_never_missed": "a target of 0 % is never missed; for no promise, write `uptime: null`",
    "per_day_never_pays": "every outage of more than {longer_than_minutes} minutes is also longer than the "
    "{longer_than_hours} hours of `outage`, which credits it instead, so this rule never pays",
    "short_outages_hide_target": "outages of less than {minutes} minutes do not count, although "
    "{target_percent} % allows only {allowed_minutes} minutes of downtime in {days} days",
    "limit_of_nothing": "with a limit of 0 hours, downtime during maintenance always counts",
    "limit_never_reached": "no {per} has more than {hours} hours, so this limit is never reached",
    "claim_ends_before_close": "a period closes, and its credit is granted, {close_after_hours} hours after "
    "its end. The time for a claim is over by then",
    "forfeited_with_yearly_terms": "a credit is deducted from the next invoice. A customer who pays yearly "
    "gets none after the last year has begun, and so loses every credit of that year",
    "twelfth_unused": "changes only amounts with percent_of_fee, and there are none",
    "credits_unused": "changes nothing, because no credit is promised",
    "plan_same_as_base": "promises the same as the base. A section that a plan leaves out is that of the "
    "base; null is no promise",
    "plan_bridge_ignored": "is ignored: plans share targets, so the base's {bridge_hours} hours apply",
    "allowance_of_nothing": "the deadline is at once, so every such ticket misses it",
    "worse_ticket_waits_longer": "a {severity} ticket may wait {allowance}, longer than the "
    "{milder_allowance} of a {milder} one",
    "business_day_differs": "1bd is {business_day_minutes} minutes of open time, but the closest that a day "
    "of the week has is {day_minutes}, so 1bd is not the same time on the next business day",
    "zone_without_summer_time": "{zone} is always {offset} hours from UTC, in summer too; for local time, "
    "name a city, like America/New_York",
    "built_in_terms_apply_before": "until these first terms begin on {effective_on}, the built-in terms "
    "apply, with their credits for an uptime below {target_percent} %, response times and support quota. "
    "If these are your terms already, let them begin with your oldest subscription, or earlier",
    "nothing_promised_before": "nothing is promised before {effective_on}: a month or quota year that begins "
    "earlier has no uptime target or quota until it ends, and an earlier ticket has no deadline. To cover "
    "those months and years, let these terms begin on {since} or earlier",
    "quota_in_other_currency": "subscriptions in {currency}: {count}, such as {subscription}. "
    + QUOTA_WARNING,
    "begins_inside_quarter": "a quarter is judged by the terms of its first day in service, so for running "
    "subscriptions the quarterly target applies from {first_quarter_on}",
    "begins_inside_year": "a year is judged by the terms of its first day in service, so for running "
    "subscriptions the yearly target applies from {first_year_on}. Until then each month has to meet it, "
    "unless it belongs to a quarter or year that began under earlier terms",
    "currency_without_quota": "subscriptions in {currency}: {count}, such as {subscription}. They get no "
    "included support hours, because {currency} is not listed",
    "cap_below_tier": "at a price of {price} a month, the tier below {below_percent} % promises {before}, "
    "but this cap allows only {after}",
    "cap_of_nothing": "is 0, so every credit under this cap is nothing",
    "small_credits_lost": "a credit of {minimum} or less is 0, in every currency. Small credits are not "
    "added up or carried over",
    "late_credit_without_cap": "grows for as long as a ticket is unanswered, also beyond the fee; add a cap "
    "to `credits`",
    "blocks_without_cap": "grows with the downtime, also beyond the fee; add a cap to `credits`",
    "share_of_unused": "changes only a percent_of_fee in the credit for a quarter or a year, and there is "
    "none",
    "cap_of_whole_period": "is a share of the fee for the whole {period}, because `share_of` does not apply "
    "to caps. At a price of {price} a month it allows {after}",
    "worse_ticket_without_deadline": "a {severity} ticket has no deadline, although a {milder} one has",
    "plan_keeps_old_hours": "are the hours of the built-in or earlier terms, but the base has others now; to "
    "follow the base, write `week: base`",
    "plan_lacks_zone": "has the base's hours, but not their time zone, {zone}; to follow the base, add "
    "`zone: base`",
    "plan_lacks_holidays": "lacks {count} of the base's holidays, such as {day}, so deadlines run on them; "
    "to follow the base, write `holidays: base`",
    "plan_lacks_windows": "the plan lacks the base's windows, so downtime in them counts; to follow the "
    "base, add `windows: base`",
    "plan_lacks_promise": "the base promises this, but the plan's own section leaves it out; to follow the "
    "base, add `{key}: base`",
    "plan_adds_up_targets": "the base judges each target alone, but in this plan their outages add up; to "
    "follow the base, add `targets: base`",
    "language_missing": "is missing in the language {language}, whose readers see it in another one. Texts "
    "that lack this language: {count}",
    "needs_upgrade": "these terms use a field that is new in this release. If you are upgrading Garant, "
    "finish that everywhere first: an older SLA service rejects them for good",
    "needs_request_counts": "needs counts from a Prometheus location with `requests`, or RequestsCounted "
    "events from `garant publish`. Without counts, the probes decide",
}
"""The English warnings about terms, by code. The code `tiers_with_same_threshold` is in CONTRADICTIONS, but
for some terms it is only a warning."""
CLAIM_IN_HOURS = "claim_in_hours"
"""The name of the warning that a terms file gives a claim period in hours. It is not a `Finding` code."""
WARNING_NAMES = frozenset((*TRAPS, "tiers_with_same_threshold", CLAIM_IN_HOURS))
"""All warning names. Never rename or remove one: CI jobs pass them to `garant terms check --accept`."""


class Finding(Struct, frozen=True):
    """An error or a warning about terms. `code` is a key of CONTRADICTIONS or TRAPS. `path` locates the field
    in the terms, like ("plans", "gold", "uptime", "credit", "tiers", 0), or is ("effective_on",) for the
    date. `values` fill the message, and are text, whole numbers, Decimals or dates. `plan` is the plan
    concerned. If the plan inherits the field, `path` points into the base terms."""

    code: str
    path: KeyPath
    values: dict[str, Any] = {}
    plan: str | None = None

    @property
    def draft_path(self) -> KeyPath:
        """The field's path from the root of a terms file or a request."""
        return self.path if self.path == ("effective_on",) else ("terms", *self.path)

    @property
    def message(self) -> str:
        """The finding's English message, worded to follow the field's path."""
        values = {
            name: format_decimal(value) if isinstance(value, Decimal) and name not in MONEY else value
            for name, value in self.values.items()
        }
        text = (CONTRADICTIONS.get(self.code) or TRAPS[self.code]).format(**values)
        return text if self.plan is None or self.path[0] == "plans" else f"in plan {self.plan!r}, {text}"


MONEY = ("price", "before", "after")
"""The keys in `Finding.values` that hold amounts of money, in no particular currency."""


def find_model_check(reason: str, at: KeyPath) -> Finding | None:
    """Returns a `Finding` for the terms model's error `reason` at path `at`. None if not in MODEL_CHECKS."""
    for code, (beginning, key) in MODEL_CHECKS.items():
        if found := re.match(beginning, reason):
            plan = found.groupdict().get("plan")
            path = ("plans", plan, key) if plan else (*at[1:], key)
            return Finding(code, path, {"reason": reason}, str(path[1]) if path[0] == "plans" else None)
    return None


def group_by_credits(terms: Terms) -> Iterator[tuple[KeyPath, str | None, list[Terms]]]:
    """Yields (path, owner, users) for each `credits` section. The owner is a plan's name, or None for the
    base terms. The users are the terms of the owner and of every plan that inherits the section."""
    heirs = [terms.for_plan(name) for name, plan in terms.plans.items() if plan.credits is UNSET]
    yield ("credits",), None, [terms, *heirs]
    for name, plan in terms.plans.items():
        if plan.credits is not UNSET:
            yield ("plans", name, "credits"), name, [terms.for_plan(name)]


def find_in_all_plans(terms: Terms, find: Callable[[Terms], Iterable[Finding]]) -> Iterator[Finding]:
    """Runs `find` on the base terms and on each plan. Skips findings that a plan only inherits."""
    in_base = list(find(terms))
    yield from in_base
    for name, plan in terms.plans.items():
        for one in find(terms.for_plan(name)):
            is_own = getattr(plan, str(one.path[0]), UNSET) is not UNSET
            if is_own or one not in in_base:
                yield replace(one, path=("plans", name, *one.path) if is_own else one.path, plan=name)
