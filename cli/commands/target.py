"""`garant target`: the states of targets, their checks, maintenance, corrections and exclusions."""

from __future__ import annotations

import asyncio
import json
import socket
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import click

from cli.commands.page_texts import from_option, until_option
from cli.commands.target_options import (
    FLAGS,
    apply_options,
    describe_options,
    find_checks,
    name_check,
    probing_options,
)
from cli.commands.target_safeguards import confirm_removal, read_host_and_checks, warn_of_unmonitored
from cli.outages.options import dry_run_option, yes_option
from cli.terminal.options import author_option, json_option
from cli.terminal.output import is_interactive, one_line, print_fields, print_json, print_rows, print_table
from garant.client import BILLING, STATUS, RequestRefused
from garant.client.status.targets import (
    ADD_TARGET,
    BEGIN_TRIAL,
    CHANGE_TARGET,
    CORRECT_DOWNTIME,
    EXCLUDE_DOWNTIME,
    GET_PROBING,
    GET_REFERENCE_HOSTS,
    GET_TARGET,
    GET_TRIAL,
    LIST_TARGETS,
    SET_REFERENCE_HOSTS,
    WITHDRAW_EXCLUSION,
    ExclusionResponse,
    ResultResponse,
    TargetDetailsResponse,
    TargetResponse,
)
from garant.errors import OperatorError
from garant.time import MINUTE, format_instant, parse_instant
from shared.clock import wall_clock
from shared.targets.kinds import CHECK_EXAMPLES

app = click.Group(help="Add, see and check targets; announce maintenance, correct or exclude downtime.")

_TRIAL_S = 30.0
"""How long `--try` waits for results, beyond the checks' timeout. A location that has not answered by then is
taken to have no agent."""
_PROBED = ("name", "host", "checks", "locations", "query")
_EXCLUSION_WARNINGS = {
    "no_downtime": "the target has no downtime in this interval. Check the times and their time zone",
    "no_clauses": "the terms of that day have neither clauses nor a binding text that could allow this",
    "exists": "this exclusion exists already",
}


@app.command("list")
@json_option
def list_targets(as_json: bool) -> None:
    """List targets with their states.

    A target without a report for an hour and a half is listed as silent, whatever its earlier state.
    """
    print_table(
        STATUS.read_all(LIST_TARGETS),
        as_json,
        target=lambda row: row.target,
        name=lambda row: row.name,
        state=lambda row: row.state,
        since=lambda row: row.since,
        reported_at=lambda row: row.reported_at,
        uptime_percent=lambda row: row.uptime_percent,
    )


@app.command("show")
@click.argument("target")
@json_option
def show_target(target: str, as_json: bool) -> None:
    """Show how a target is checked, and the latest results."""
    details = STATUS.call(GET_TARGET, target)
    if as_json:
        print_json(details)
        return
    print_fields(
        {"target": details.target, "state": details.state, "source": details.source, **_settings(details)}
    )
    click.echo()
    print_table(
        details.checks,
        check=lambda row: row.check,
        required=lambda row: row.required,
        options=describe_options,
    )
    click.echo()
    _print_results(details.results)


@app.command("add")
@click.argument("name")
@click.argument("host", required=False)
@click.option(
    "--check",
    "checks",
    multiple=True,
    default=["https:/"],
    show_default=True,
    help=f"{CHECK_EXAMPLES}; may be repeated.",
)
@click.option("--location", "locations", multiple=True, help="A location. Default: all but added ones.")
@click.option("--group", help="Group of the status page that shows it; the first one if left out.")
@click.option("--not-public", is_flag=True, help="Do not show it on the status page.")
@click.option(
    "--try", "is_trial", is_flag=True, help="Test it from each location; add it only if it is reachable."
)
@click.option("--id", "target", help="The target's id; made of its name if left out.")
@click.option(
    "--if-changed",
    is_flag=True,
    help="Succeed without adding or trying it if it already exists with the same settings. Other settings "
    "under the same name or id are still refused.",
)
@click.option(
    "--reference-hosts",
    metavar="HOSTS",
    help='Like "a.example:53,b.example:443", or "none". Saved unless reference hosts are already chosen.',
)
@probing_options
def add_target(
    name: str,
    host: str | None,
    checks: tuple[str, ...],
    locations: tuple[str, ...],
    group: str | None,
    not_public: bool,
    is_trial: bool,
    if_changed: bool = False,
    reference_hosts: str | None = None,
    **settings: Any,
) -> None:
    """Add a target and start monitoring it.

    NAME is what customers read on the status page. HOST is a name, an address, or a URL that is probed as
    it is. Leave HOST out if only other monitors watch the target, and name those with --location.
    """
    if host is None and not locations:
        raise OperatorError("Give HOST, or with --location the other monitors that watch the target.")
    host, checks = read_host_and_checks(host, checks)
    asked = [{"check": one} for one in checks]
    apply_options(asked, settings)
    known = STATUS.call(GET_PROBING)
    probed = {
        "name": name,
        "host": host,
        "checks": asked,
        "locations": locations or [one.location for one in known.locations],
        "query": settings.pop("query", None),
    }
    defaults = [] if locations else ["locations"]
    if group is None and not not_public:
        group = next((one.group for one in known.groups), None)
        defaults.append("page_group")
    body = {**probed, **settings, "page_group": group}
    if reference_hosts is not None:
        _answer_reference_hosts(reference_hosts)
    if if_changed and _report_unchanged(body, defaults):
        return
    if is_trial and not _answers_everywhere(probed):
        click.echo("Nothing is added: it does not answer everywhere.", err=True)
        raise SystemExit(1)
    if host and STATUS.call(GET_REFERENCE_HOSTS).is_needed:
        _ask_for_reference_hosts()
    try:
        _print_saved(STATUS.call(ADD_TARGET, body=body))
    except RequestRefused as refusal:
        # Unlike the list of targets, adding waits until the service has read an earlier run's event.
        if not (if_changed and refusal.status == 409 and _report_unchanged(body, defaults)):
            raise


def _ask_for_reference_hosts() -> None:
    """Asks for reference hosts at a terminal. Without one, only prints how to choose them."""
    from shared.targets.reference_hosts import SUGGESTED_HOSTS

    why = "Without reference hosts, an agent that loses its own connection reports your targets as down."
    if not is_interactive():
        click.echo(f"note: {why} Choose them with `garant target reference-hosts`.", err=True)
        return
    click.echo(f"{why}\nMay agents connect to {SUGGESTED_HOSTS} every two seconds?", err=True)
    answer = click.prompt('Type "yes", other hosts, "none" or "later"', "later", err=True).strip()
    if answer.lower() != "later":
        _answer_reference_hosts({"y": SUGGESTED_HOSTS, "yes": SUGGESTED_HOSTS}.get(answer.lower(), answer))


def _answer_reference_hosts(typed: str) -> None:
    """Saves the first choice of reference hosts. If somebody has chosen others, keeps those and says so."""
    try:
        STATUS.call(SET_REFERENCE_HOSTS, body={"hosts": _read_reference_hosts(typed), "version": ""})
    except RequestRefused as refusal:
        if refusal.status != 409:
            raise
        click.echo(f"warning: {refusal}. To change them, use `garant target reference-hosts`.", err=True)


def _read_reference_hosts(typed: str) -> list[str]:
    from shared.targets.reference_hosts import split_hosts

    # An empty text, as from an unset variable, is passed on so that the service refuses it.
    return [] if typed.lower() in ("n", "no", "none") else split_hosts(typed) or [typed]


@app.command("reference-hosts")
@click.argument("hosts", nargs=-1)
@json_option
def set_reference_hosts(hosts: tuple[str, ...], as_json: bool) -> None:
    """Show or replace the hosts by which agents test their network.

    HOSTS are servers that others run, each like dns.example:53. The word "none" removes them all.
    """
    if hosts:
        STATUS.call(SET_REFERENCE_HOSTS, body={"hosts": _read_reference_hosts(" ".join(hosts))})
    saved = STATUS.call(GET_REFERENCE_HOSTS)
    if as_json:
        print_json(saved)
    else:
        shown = "not chosen yet" if saved.hosts is None else saved.hosts or "none"
        print_fields({"hosts": shown, "ignored": saved.ignored or None})


def _report_unchanged(body: dict[str, Any], defaults: list[str]) -> bool:
    """Prints the target and returns True if the request `body` repeats an existing target. Raises
    OperatorError if that target has other settings. `defaults` names the fields that were not given."""
    from cli.commands.target_comparison import check_same_settings, find_existing

    found = find_existing(
        lambda text: STATUS.read_all(LIST_TARGETS, q=text[:200]), body["name"], body["target"]
    )
    if found is None:
        return False
    existing = STATUS.call(GET_TARGET, found.target)
    # The default locations and group change over time, while the command in a pipeline stays the same.
    kept = {field: value for field in defaults if (value := getattr(existing, field))}
    check_same_settings(existing, body | kept)
    click.echo(f"unchanged: {existing.target}")
    _print_saved(existing)
    if "locations" in kept and set(existing.locations) != set(body["locations"]):
        click.echo(
            "warning: its locations are not today's default. Give --location to compare them.", err=True
        )
    if "page_group" in kept and existing.page_group != body["page_group"]:
        click.echo("warning: its group is not today's default. Give --group to compare it.", err=True)
    return True


@app.command("change")
@click.argument("target")
@click.option("--name", help="What customers read on the status page.")
@click.option("--host", help="A host name or an address.")
@click.option("--add-check", multiple=True, metavar="CHECK", help="Like tcp:443; may be repeated.")
@click.option("--remove-check", multiple=True, metavar="CHECK", help="May be repeated.")
@click.option("--required", multiple=True, metavar="CHECK", help="A check that is to decide again.")
@click.option("--location", "locations", multiple=True, help="The locations, in place of the present ones.")
@click.option("--group", "page_group", help="Group of the status page that shows it.")
@click.option("--not-public", is_flag=True, help="Do not show it on the status page.")
@click.option("--try", "is_trial", is_flag=True, help="Test it first; change it only if it is reachable.")
@probing_options
@click.option("--unset", multiple=True, type=click.Choice(list(FLAGS.values())), help="Remove an option.")
def change_target(target: str, not_public: bool, is_trial: bool, **settings: Any) -> None:
    """Change how a target is checked.

    Settings that you do not give stay as they are. An option that may be repeated replaces the present list.
    """
    before = STATUS.call(GET_TARGET, target)
    if before.source == "file":
        raise OperatorError(f"{target} is in the configuration file of the agents: change it there")
    checks = [dict(one) for one in before.checks]  # sent back whole, with options unknown here
    removed = find_checks(checks, settings.pop("remove_check"))
    checks = [one for one in checks if one not in removed]
    present = [one["check"] for one in checks]
    checks += [{"check": one} for one in settings.pop("add_check") if name_check(one) not in present]
    if any(one.options for one in before.checks):
        # Without the key, the service would assume a client that does not know options.
        checks = [{"options": {}, **one} for one in checks]
    for check in find_checks(checks, settings.pop("required")):
        check["required"] = True
    apply_options(checks, settings, settings.pop("unset"))
    body = _settings(before) | {"checks": checks}
    body |= {field: value for field, value in settings.items() if value not in (None, ())}
    if is_trial and not _answers_everywhere({field: body[field] for field in _PROBED}):
        click.echo("Nothing is changed: it does not answer everywhere.", err=True)
        raise SystemExit(1)
    if not_public:
        body["page_group"] = None
    _print_saved(STATUS.call(CHANGE_TARGET, target, body=body))


def _settings(target: TargetDetailsResponse) -> dict[str, object]:
    """Returns the target's settings except for its checks, as fields of a request to the status service."""
    return {
        "name": target.name,
        "host": target.host,
        "locations": target.locations,
        "interval_s": target.interval_s,
        "confirm_down": target.confirm_down,
        "confirm_up": target.confirm_up,
        "page_group": target.page_group,
        "query": target.query,
    }


def _print_saved(target: TargetResponse) -> None:
    print_fields(
        {
            "target": target.target,
            "name": target.name,
            "host": target.host,
            "locations": target.locations,
            "components": target.components,
        }
    )


def _print_results(results: list[ResultResponse]) -> None:
    warning: dict[str, Callable[[ResultResponse], object]] = {"warning": lambda row: row.warning}
    print_table(
        results,
        check=lambda row: row.check,
        location=lambda row: row.location,
        outcome=lambda row: row.outcome,
        rtt_ms=lambda row: row.rtt_ms,
        error=lambda row: row.error,
        **(warning if any(one.warning for one in results) else {}),
    )


def _answers_everywhere(probed: dict[str, Any]) -> bool:
    """Probes a target from each location and prints the results. Returns whether every location answered in
    time and found all required checks up."""
    begun = STATUS.call(BEGIN_TRIAL, body=probed)
    trial, expected = begun.trial, len(probed["checks"]) * len(begun.locations or probed["locations"])
    timeout_s = max(one.get("options", {}).get("timeout_s", 0) for one in probed["checks"])
    deadline = time.monotonic() + _TRIAL_S + timeout_s
    results: list[ResultResponse] = []
    while len(results) < expected and time.monotonic() < deadline:
        time.sleep(0.2)
        results = STATUS.call(GET_TRIAL, trial).results
    _print_results(results)
    optional = {name_check(one["check"]) for one in probed["checks"] if not one.get("required", True)}
    return len(results) == expected and all(one.outcome == "up" or one.check in optional for one in results)


@app.command("remove")
@click.argument("target")
@click.option("--replace-with", metavar="TARGET", help="The target that its subscriptions get instead.")
@click.option(
    "--no-replacement", is_flag=True, help="Leave subscriptions without a target if it is their last."
)
@click.option("--yes", is_flag=True, help="Do not ask at a terminal.")
def remove_target(
    target: str, yes: bool = False, replace_with: str | None = None, no_replacement: bool = False
) -> None:
    """Stop monitoring a target. Its history is kept.

    The target also leaves its subscriptions from today, or from tomorrow if it was down today. They are
    listed first. If the command is interrupted, run it again.
    """
    from shared.targets import removal

    if replace_with == "" or (replace_with and no_replacement):
        raise click.UsageError("Give either --replace-with and a target, or --no-replacement.")
    if (details := STATUS.call(GET_TARGET, target)).source == "file":
        raise OperatorError(f"{target} is in the configuration file of the agents: remove it there first")
    uses = removal.fetch_uses(BILLING, details)
    replacement = confirm_removal(uses, "" if no_replacement else replace_with, is_confirmed=yes)
    removal.remove_target(BILLING, STATUS, uses, replacement)
    click.echo(f"removed: {target}")


@app.command("check")
@click.option("--config", type=click.Path(path_type=Path), required=True, help="The agents' YAML file.")
@click.option("--location", help="Only the checks of this location.")
def check_targets(config: Path, location: str | None) -> None:
    """Run every check of a configuration once.

    Exit status 0 if all are up, 1 if not, and 2 if the configuration has a mistake.
    """
    from services.probe.check_runner import check_once
    from services.probe.checks.icmp import PingNotPermitted, open_socket
    from services.probe.configuration.agents_file import load
    from shared.runtime import logs
    from shared.user_input.yaml_text import ConfigurationInvalid

    logs.configure()
    try:
        configuration = load(config)
    except ConfigurationInvalid as error:
        raise click.UsageError(str(error)) from None
    for warning in configuration.warnings():
        click.echo(f"warning: {warning}", err=True)
    results = asyncio.run(check_once(configuration, location))
    rows = [
        {
            "target": probe.target,
            "check": probe.check,
            "prometheus": probe.prometheus.source.location if probe.prometheus else "",
            "outcome": result.outcome,
            "rtt_ms": "" if result.rtt_us is None else f"{result.rtt_us / 1_000:.1f}",
            "error": result.error or (result.warning and f"warning: {result.warning}"),
        }
        for probe, result in results
    ]
    where = ("prometheus",) if configuration.prometheus else ()
    print_rows(rows, ("target", "check", *where, "outcome", "rtt_ms", "error"))
    if any(result.error == "agent: icmp not permitted" for _, result in results):
        try:
            open_socket(socket.AF_INET)[0].close()
        except PingNotPermitted as error:
            click.echo(f"error: {error}", err=True)
    if any(result.outcome != "up" for _, result in results):
        raise SystemExit(1)


@app.command("maintenance")
@click.argument("target")
@click.argument("maintenance")
@from_option
@until_option
def announce_maintenance(**announcement: str) -> None:
    """Announce maintenance of a target.

    MAINTENANCE is an id that you choose, like M-7. Another announcement with the same id replaces the first.
    """
    _publish("MaintenanceAnnounced", **announcement, announced_at=format_instant(wall_clock()))


@app.command("cancel-maintenance")
@click.argument("target")
@click.argument("maintenance")
def cancel_maintenance(target: str, maintenance: str) -> None:
    """Cancel maintenance, or end it now if it has begun."""
    _publish("MaintenanceCancelled", target=target, maintenance=maintenance, at=format_instant(wall_clock()))


@app.command("correct")
@click.argument("target")
@click.argument("state", type=click.Choice(["up", "down", "unmeasured"]))
@from_option
@until_option
@click.option("--reason", required=True, help="The reason. Stored permanently: no personal data.")
@author_option
@dry_run_option
@yes_option
def correct_downtime(target: str, author: str, dry_run: bool, yes: bool, **correction: Any) -> None:
    """Correct the state of a target in the past.

    The resulting credits are shown first. Uptime and credits are computed again at once. If the measurement
    was right but does not count, use `garant target exclude`.
    """
    from cli.outages.review import review_correction
    from shared.imports.outages.spans import ObservedSpan

    warn_of_unmonitored([target])
    STATUS.call(GET_TARGET, target)  # fail for an unknown target before asking for confirmation
    start, end = (parse_instant(correction[name]) for name in ("starts_at", "ends_at"))
    if dry_run and not start < end <= wall_clock() + MINUTE:
        raise click.BadParameter("it must be after --from, and not in the future", param_hint="--until")
    if start < end:  # else the service refuses it
        review_correction(ObservedSpan(target, start, end, correction["state"]), dry_run=dry_run, yes=yes)
    if dry_run:
        click.echo("Nothing was corrected: this is a dry run.")
        return
    staff = STATUS._replace(author=author)
    corrected = staff.call(CORRECT_DOWNTIME, target, body=correction)
    print_fields({"target": target, **dict(corrected)})


@app.command("exclude")
@click.argument("target")
@from_option
@until_option
@click.option("--reason", "--cause", "cause", help="Customers read it. Stored permanently: no personal data.")
@click.option("--clause", metavar="TITLE", help="A clause of the terms, with or instead of --reason.")
@click.option("--subscription", "only", multiple=True, help="Only for it; may be repeated. Default: all.")
@author_option
@dry_run_option
@yes_option
def exclude_downtime(target: str, author: str, dry_run: bool, yes: bool, **body: Any) -> None:
    """Exclude downtime because of its cause.

    The outage stays on record, but earns no credit. The credits that change are shown first.
    """
    body["subscriptions"] = body.pop("only") or None
    send = partial(STATUS._replace(author=author).call, EXCLUDE_DOWNTIME, target)
    if _review_exclusion(target, send, body, dry_run, yes):
        print_fields(dict(send(body=body)) | {"warnings": None})


@app.command("exclusions")
@click.argument("target")
@json_option
def list_exclusions(target: str, as_json: bool) -> None:
    """List a target's exclusions, the newest first."""
    rows = [dict(one) for one in STATUS.call(GET_TARGET, target).exclusions]
    columns = ("exclusion", "starts_at", "ends_at", "subscriptions", "author", "withdrawn_at", "cause")
    print_rows(rows, columns, as_json, subscriptions=lambda row: row["subscriptions"] or "all")


@app.command("withdraw-exclusion")
@click.argument("target")
@click.argument("exclusion")
@author_option
@dry_run_option
@yes_option
def withdraw_exclusion(target: str, exclusion: str, author: str, dry_run: bool, yes: bool) -> None:
    """Make excluded downtime count again."""
    send = partial(STATUS._replace(author=author).call, WITHDRAW_EXCLUSION, target, exclusion)
    if _review_exclusion(target, send, {}, dry_run, yes):
        send()
        click.echo(f"withdrawn: {exclusion}")


def _review_exclusion(
    name: str, send: Callable[..., ExclusionResponse], body: dict[str, Any], dry_run: bool, yes: bool
) -> bool:
    """Previews an exclusion: prints its warnings, who will see its cause, and the credits that change.
    Returns whether to go on. An empty `body` means a withdrawal."""
    from cli.outages.review import review_correction
    from shared.previews.fetch_preview import exclusion_event

    one, target = send(body=body | {"dry_run": True, "with_credits": False}), STATUS.call(GET_TARGET, name)
    for code in one.warnings:
        click.echo(f"warning: {_EXCLUSION_WARNINGS.get(code, code)}.", err=True)
    everybody = "all customers of the target" + (", and on the status page" if target.components else "")
    readers = f"the customers of {one_line(one.subscriptions)} only" if one.subscriptions else everybody
    cause = one_line(one.cause)
    withdrawal = f'The downtime will count again. Affected customers can see that "{cause}" was withdrawn.'
    click.echo(f'The cause "{cause}" is shown to {readers}.' if body else withdrawal, err=not dry_run)
    event = exclusion_event(name, one, wall_clock(), withdraws=not body)
    review_correction(event, dry_run=dry_run, yes=yes)
    if dry_run:
        click.echo("Nothing was changed: this is a dry run.")
    return not dry_run


def _publish(type: str, **fields: Any) -> None:
    from cli.publish import publish_lines  # Kafka's client takes a second to import
    from shared.runtime import logs

    logs.configure()
    publish_lines([json.dumps({"type": type, **fields}).encode()])
