"""Previews and applies a customer import through the APIs of billing, support and the status service.

Every row is checked before the first is applied. Billing then stores each batch in one transaction, and sends
its contacts to support.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import cache, cached_property, partial
from typing import NamedTuple, cast

from msgspec import convert

from garant.client import ServiceAway, ServiceClient
from garant.client.billing.imports import APPLY_IMPORT, CHECK_IMPORT, PREVIEW_IMPORT, CheckedResponse
from garant.client.billing.seller import GET_SELLER
from garant.client.billing.subscriptions import LIST_SUBSCRIPTIONS
from garant.client.endpoint import Endpoint
from garant.client.status.targets import GET_MEASURING, GET_REMOVED_TARGETS, LIST_TARGETS
from garant.client.support.contacts import IMPORT_CONTACTS
from garant.errors import OperatorError
from garant.events import SubscriptionEvent
from garant.events.codec import decode_event
from shared.imports.customers.batches import ImportRow, prepare_row, refuse_disagreeing, split_into_batches
from shared.imports.customers.columns import PRICE_COLUMNS
from shared.imports.customers.customer_names import NameAnswers
from shared.imports.customers.findings import Finding, finding
from shared.imports.customers.known_subscriptions import match_subscriptions
from shared.imports.customers.report import (
    Change,
    EmailKind,
    PlannedEmail,
    PlannedInvoice,
    Price,
    Report,
    RowResult,
)
from shared.imports.customers.sheet import Sheet, SheetRow
from shared.imports.customers.targets import find_targets
from shared.targets.default_target import choose_default_target
from shared.targets.names import TargetNames
from shared.terms.plan_names import fetch_plans
from shared.user_input.words import fold_text

Progress = Callable[[int, int], None]
"""A progress callback, which receives the number of finished steps and the total number of steps."""


_COUNTED = (
    "standard_plan",
    "no_targets",
    "targets_from_start",
    "price_from_today",
    "price_from_start",
    "credits_may_follow",
    "country_assumed",
    "own_country_assumed",
    "address_needed",
)
"""Warnings that would apply to most rows, so they are reported once for the whole file, with a count."""
_GUARDED = ("price", "plan", "targets", "email")
"""What a column with a vague header may change in an existing subscription only once it is confirmed."""


class Services(NamedTuple):
    """The API clients of an import. Support is needed only for contacts, and `status` only for targets."""

    billing: ServiceClient
    support: ServiceClient
    status: ServiceClient


class ImportChoices(NamedTuple):
    """The user's choices that apply to all rows. Billing's `ImportRow` explains the fields, except
    for `renamed` (see `NameAnswers`) and `allow_unknown_targets`."""

    default_targets: Sequence[str] = ()
    targets_from_start: bool = False
    price_from_start: bool = False
    default_currency: str | None = None
    targets_from: str | None = None
    confirmed: Sequence[str] = ()
    renamed: Mapping[str, str] = {}
    allow_unknown_targets: bool = False
    on_conflict: Mapping[str, str] = {}
    """The answers "sheet" or "garant" by subscription. The answer under "" is for all other rows."""


_NO_CHOICES = ImportChoices()


class PreviewOutdated(OperatorError):
    """The import would no longer do what its preview showed."""


def preview_import(
    sheet: Sheet,
    services: Services,
    *,
    progress: Progress | None = None,
    choices: ImportChoices = _NO_CHOICES,
) -> Report:
    """What `apply_import` would do, with the invoices and emails that would follow. Changes nothing. Raises
    RequestRefused and TokenMissing."""
    return _Import(sheet, services, progress, choices, passes=1).check(with_documents=True)


def apply_import(
    sheet: Sheet,
    services: Services,
    *,
    all_or_nothing: bool = False,
    seen: str | None = None,
    progress: Progress | None = None,
    choices: ImportChoices = _NO_CHOICES,
) -> Report:
    """Imports the rows that are not refused. Imports nothing while the report has `questions`, or, with
    `all_or_nothing`, a refused row.

    Raises PreviewOutdated if `seen` is given and differs from the digest of a fresh preview. Raises
    RequestRefused and TokenMissing; no row is then left half applied, and the import can be repeated.
    """
    run = _Import(sheet, services, progress, choices, passes=2)
    checked = run.check(with_documents=seen is not None)
    if seen is not None and seen != checked.digest:
        raise PreviewOutdated(
            "Something has changed since the preview. Nothing was imported; preview it again."
        )
    if checked.questions or (all_or_nothing and checked.counts["refused"]):
        return Report(checked.rows, checked.warnings)
    return run.apply()


class _Import:
    def __init__(
        self,
        sheet: Sheet,
        services: Services,
        progress: Progress | None,
        choices: ImportChoices,
        passes: int,
    ) -> None:
        self._services, self._progress = services, progress
        answers = NameAnswers(choices.renamed, "new-customers" in choices.confirmed)
        rows = match_subscriptions(sheet.rows, services.billing, answers)
        self._rows, self._warnings = [prepare_row(row) for row in rows], list(sheet.warnings)
        sent = choices._replace(renamed={}, allow_unknown_targets=False)
        for_billing = {name: value for name, value in sent._asdict().items() if value}
        for row in self._rows:
            answer = choices.on_conflict.get(row.result.subscription, choices.on_conflict.get(""))
            row.body |= for_billing | {"on_conflict": answer}
        self._fetch_targets = cache(partial(services.status.read_all, LIST_TARGETS))
        self._find_targets(choices.allow_unknown_targets)
        self._read_standard_plans()
        self._find_accounts()
        has_only_emails = any(row.source.values.get("email") and not row.contacts for row in self._rows)
        if has_only_emails and not services.billing.call(GET_SELLER).invoiced_here:
            self._warnings.append(finding("email_without_contact"))
        refuse_disagreeing([row for row in self._rows if row.is_wanted])
        _refuse_shared_addresses([row for row in self._rows if row.is_wanted])
        self._batches = list(split_into_batches(self._rows))
        self._answers: dict[int, RowResult] = {}
        self._done, self._total = 0, passes * sum(map(len, self._batches))

    def _find_targets(self, allows_unknown: bool) -> None:
        """Resolves the targets that the rows name. Without a column of targets, a product may name one."""
        rows = [row for row in self._rows if "targets" in row.source.values]
        products = [row for row in self._rows if "product" in row.body and "targets" not in row.body]
        if not rows and not products:
            return
        try:
            listed, measuring = self._fetch_targets(), self._services.status.call(GET_MEASURING)
        except OperatorError:
            if rows and not allows_unknown:
                raise
            listed, measuring = [], {}
        find = cache(partial(find_targets, known=TargetNames.of_monitored(listed, measuring)))

        @cache
        def known_before() -> TargetNames:
            removed = self._services.status.call(GET_REMOVED_TARGETS)
            return TargetNames(removed | {one.target: one.name for one in listed})

        find_former = cache(lambda text: find_targets(text, known_before()))
        for row in () if rows else products:
            ids, unknown, problems = find(row.body["product"].rstrip("."))
            if ids and not unknown and not problems:
                row.body["default_targets"] = ids
        for row in rows:
            row.body["targets"], unknown, problems = find(text := row.source.values["targets"])
            if allows_unknown and "targets" not in row.source.guessed:
                unknown = []
            if (
                (unknown or problems)
                and listed
                and not ((former := find_former(text)).unknown or former.problems)
            ):
                # A sheet may go on naming a target that staff have since removed or replaced.
                row.body["targets"], row.problems_if_changed["targets"] = former.ids, problems + unknown
            else:
                row.result.problems += problems + unknown

    def _read_standard_plans(self) -> None:
        """In an auto-detected plan column, reads "Standard" as no plan, unless a plan name has that word."""
        guessed = (row for row in self._rows if "plan" in row.source.guessed)
        rows = [row for row in guessed if fold_text(row.body.get("plan", "")).rstrip(".") == "standard"]
        if rows and "standard" not in fold_text(" ".join(fetch_plans(self._services.billing))):
            for row in rows:
                row.body["plan"] = ""
                row.result.warnings.append(finding("standard_plan"))

    def _find_accounts(self) -> None:
        """Looks up the account in billing for rows that name only an existing subscription."""
        if rows := [row for row in self._rows if row.is_wanted and not row.result.account]:
            known = {
                one.subscription: one.account for one in self._services.billing.read_all(LIST_SUBSCRIPTIONS)
            }
            for row in rows:
                row.result.account = known.get(row.result.subscription, "")

    def check(self, with_documents: bool) -> Report:
        invoices, events = dict[PlannedInvoice, None](), list[SubscriptionEvent]()
        for batch in self._batches:
            self._check_contacts([row for row in batch if row.contacts and row.result.account])
            if not with_documents:
                self._check_batch(CHECK_IMPORT, batch)
                continue
            answer = self._check_batch(PREVIEW_IMPORT, batch)
            invoices |= dict.fromkeys(convert(answer.invoices, list[PlannedInvoice]))
            decoded = (decode_event(text.encode()) for text in answer.events)
            events += [event for event in decoded if isinstance(event, SubscriptionEvent)]
        report = self._report()
        if with_documents:
            report.invoices, report.events = list(invoices), events
            report.emails = [
                PlannedEmail("invoice", one.account, one.email, one.subscription)
                for one in invoices
                if one.email and (one.state == "due" or (one.state == "later" and one.kind != "invoice"))
            ]
            applied = (
                row for row, result in zip(self._rows, report.rows, strict=True) if not result.problems
            )
            report.emails += dict.fromkeys(email for row in applied for email in row.emails)
        return report

    def _check_batch[Checked: CheckedResponse](
        self, endpoint: Endpoint[Checked], batch: Sequence[ImportRow]
    ) -> Checked:
        """Lets billing check a batch. If its answer changes any row, billing checks the batch again."""
        answer = self._send(endpoint, batch)
        if [row for row in batch if row.is_wanted and self._revise(row, self._answers[row.result.line])]:
            self._done -= len(batch)
            return self._send(endpoint, batch)
        return answer

    def _revise(self, row: ImportRow, answer: RowResult) -> bool:
        """Refuses a row that would make a change that it must not make, and gives the vendor's only public
        target to a row that needs one. Returns whether the row has changed."""
        changed = {one.column for one in answer.changes}
        for column, problems in row.problems_if_changed.items():
            row.result.problems += problems if answer.is_new or column in changed else []
        if any(one.code == "which_targets" for one in answer.problems) and (only := self._default_target):
            row.body["default_targets"] = [only]
            return True
        return not row.is_wanted

    @cached_property
    def _default_target(self) -> str | None:
        with suppress(OperatorError):  # without the status service, the person is asked
            return choose_default_target(self._fetch_targets())
        return None

    def _check_contacts(self, rows: Sequence[ImportRow]) -> None:
        """Checks the rows' contacts with support, and adds the new or changed ones to each row's body."""
        asked = [(row, contact) for row in rows for contact in row.contacts]
        if not asked:
            return
        contacts = [{"account": row.result.account, **contact._asdict()} for row, contact in asked]
        answer = self._services.support.call(IMPORT_CONTACTS, body={"contacts": contacts, "dry_run": True})
        others = dict(answer.others)
        for (row, contact), found in zip(asked, answer.contacts, strict=True):
            result, outcome, (name, address) = row.result, found.outcome, contact
            outcome = "removed" if found.was_replaced else outcome
            if outcome == "taken":
                result.problems.append(
                    finding("contact_taken", "contacts", address=address, account=found.account)
                )
            elif outcome == "removed":
                result.warnings.append(finding("contact_removed", "contacts", address=address))
            elif name and outcome in ("renamed", "unchanged"):  # billing decides whose name counts
                row.body.setdefault("contacts", []).append(contact._asdict() | {"current_name": found.name})
            elif outcome != "unchanged":
                row.body.setdefault("contacts", []).append(contact._asdict())
                row.body["contacts"][-1]["is_missing"] = True
                before = "" if outcome == "new" else _format_contact(found.name, address)
                row.contact_changes.append(Change("contacts", before, _format_contact(name, address)))
                row.emails += [
                    PlannedEmail(cast(EmailKind, kind), result.account, address)
                    for kind in found.notifications
                ]
            if count := others.pop(result.account, 0):
                result.warnings.append(
                    finding("contacts_kept", "contacts", account=result.account, count=count)
                )

    def apply(self) -> Report:
        try:
            answers = [self._send(APPLY_IMPORT, batch) for batch in self._batches]
        except ServiceAway as error:
            advice = "Rows that were imported are complete. Import the file again for the others."
            raise ServiceAway(f"{error} {advice}", error.service, error.status) from None
        if any(answer.handover for answer in answers):
            self._warnings.append(finding("contacts_follow"))
        report = self._report()
        report.is_applied = True
        # A nightly import would otherwise list the same kept values every night.
        kept = [row for row in report.rows if any(one.values.get("kind") == "kept" for one in row.warnings)]
        for row in kept:
            row.warnings = [one for one in row.warnings if one.values.get("kind") != "kept"]
        report.warnings += [finding("rows_kept", count=len(kept))] if kept else []
        return report

    def _send[Checked: CheckedResponse](
        self, endpoint: Endpoint[Checked], batch: Sequence[ImportRow]
    ) -> Checked:
        rows = [row for row in batch if row.is_wanted]
        answer = self._services.billing.call(endpoint, body={"rows": [row.body for row in rows]})
        for row, result in zip(rows, answer.rows, strict=True):
            self._answers[row.result.line] = RowResult(
                row.result.line,
                result.subscription,
                result.account,
                result.is_new,
                convert(result.changes, list[Change]),
                convert(result.problems, list[Finding]),
                convert(result.warnings, list[Finding]),
                Price(**result.price) if result.price else None,
            )
        self._done += len(batch)
        if self._progress is not None:
            self._progress(self._done, self._total)
        return answer

    def _report(self) -> Report:
        results = {row.result.line: self._combine(row) for row in self._rows}
        counted = Counter[str]()
        for row in self._rows:
            result = results[row.result.line]
            if row.source.repeats is not None:
                result.problems = result.problems or results[row.source.repeats].problems
            kinds = [(one.values.get("kind", one.code), one) for one in result.warnings]
            counted.update(kind for kind, _ in kinds)
            result.warnings = [one for kind, one in kinds if kind not in _COUNTED]
        warnings = [finding(code, count=counted[code]) for code in _COUNTED if counted[code]]
        return Report(list(results.values()), self._warnings + warnings)

    def _combine(self, row: ImportRow) -> RowResult:
        own = row.result
        answer = self._answers.get(own.line, RowResult(own.line, own.subscription))
        problems = own.problems + [_name_empty_cell(one, row) for one in answer.problems]
        problems += _question_guesses(row.source, answer)
        changes = [] if problems else answer.changes + row.contact_changes
        warnings = own.warnings + answer.warnings
        return RowResult(
            own.line, own.subscription, own.account, answer.is_new, changes, problems, warnings, answer.price
        )


def _question_guesses(row: SheetRow, answer: RowResult) -> list[Finding]:
    """Returns a question for each change that a column with a vague header would make to what an existing
    subscription costs or is promised, or to who gets its invoices."""
    return [
        finding(
            "guessed_change",
            field,
            header=header,
            subscription=row.values.get("name") or answer.subscription,
            before=change.before or "-",
            after=change.after or "-",
        )
        for change in answer.changes
        if change.column in _GUARDED and not answer.is_new
        for field, header in row.guessed.items()
        if change.column == ("price" if field in PRICE_COLUMNS else field)
    ]


def _refuse_shared_addresses(rows: Sequence[ImportRow]) -> None:
    """Refuses a row if an earlier row gives one of its contact addresses to another account. Otherwise, a
    ticket emailed from that address could belong to either account."""
    owners: dict[str, str] = {}
    for row in rows:
        for _, address in row.contacts if row.result.account else ():
            if (owner := owners.setdefault(address, row.result.account)) != row.result.account:
                row.result.problems.append(
                    finding("contact_taken", "contacts", address=address, account=owner)
                )


def _name_empty_cell(problem: Finding, row: ImportRow) -> Finding:
    is_empty = problem.code == "missing_column" and problem.column in row.source.empty
    return finding("empty_cell", problem.column) if is_empty else problem


def _format_contact(name: str, address: str) -> str:
    return f"{name} <{address}>" if name else address
