"""`garant platform permissions`: lists what each service may do in Kafka, and grants it as ACLs."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import Any

import click
from kafka.admin import (
    ACL,
    ACLFilter,
    ACLOperation,
    ACLPermissionType,
    ACLResourcePatternType,
    ResourcePattern,
    ResourcePatternFilter,
    ResourceType,
)
from kafka.errors import ClusterAuthorizationFailedError, KafkaError, SecurityDisabledError
from msgspec import Struct, structs

from cli.local.find_broker import connect_kafka, find_kafka
from cli.terminal.options import json_option
from cli.terminal.output import print_rows
from garant.errors import OperatorError
from shared.kafka.permissions import ACCESS, Grant, grants, permission_missing, user
from shared.kafka.security import SECURITY_GUIDE
from shared.kafka.topic_admin import open_admin
from shared.kafka.topic_policy import MANAGED_GUIDE, broker_reason
from shared.settings import KafkaSettings

_OPERATION = {
    "Read": ACLOperation.READ,
    "Write": ACLOperation.WRITE,
    "Create": ACLOperation.CREATE,
    "Describe": ACLOperation.DESCRIBE,
    "DescribeConfigs": ACLOperation.DESCRIBE_CONFIGS,
}
_RESOURCE = {"topic": ResourceType.TOPIC, "group": ResourceType.GROUP}
_SERVICES = (*ACCESS, "console", "portal")
"""The last two need no permission, so any that an earlier release has granted them is surplus."""


class NoAuthorizer(OperatorError):
    """The broker has no authorizer, and so no ACLs."""


class AppliedGrants(Struct, frozen=True):
    """The result of granting permissions. `new` has the grants that were missing. Garant's Kafka users may
    also have permissions that they do not need: `surplus` has the shell commands that would remove those."""

    new: tuple[Grant, ...]
    surplus: tuple[str, ...]


def _read_principals(context: click.Context, option: click.Parameter, given: Sequence[str]) -> dict[str, str]:
    """Parses the `--principal` options into a map from service to its user name at the broker."""
    del context, option
    names: dict[str, str] = {}
    for one in given:
        service, _, name = (part.strip() for part in one.partition("="))
        name = name.removeprefix("User:")
        if service not in _SERVICES or not name:
            raise click.BadParameter(
                f"{one!r}: write SERVICE=NAME, like billing=sa-1a2b3c. Services are {', '.join(ACCESS)}."
            )
        if names.setdefault(service, name) != name:
            raise click.BadParameter(f"{service} has two names: run the command once for each.")
    return names


@click.command()
@click.option(
    "--principal",
    "principals",
    multiple=True,
    metavar="SERVICE=NAME",
    callback=_read_principals,
    help="What the broker calls a service, like billing=sa-1a2b3c. Repeat it; other services are left out.",
)
@click.option("--commands", is_flag=True, help="Print them as commands for Kafka's kafka-acls.sh.")
@click.option("--apply", is_flag=True, help="Grant missing permissions, as a super user of the broker.")
@click.option("--dry-run", is_flag=True, help="With --apply: only show which are missing.")
@json_option
def permissions(
    commands: bool, apply: bool, dry_run: bool, as_json: bool, principals: Mapping[str, str] | None = None
) -> None:
    """List the permissions of each service's user.

    Each user has only the permissions that its service needs. This command never removes any.
    """
    if dry_run and not apply:
        raise click.UsageError("--dry-run belongs to --apply.")
    settings = connect_kafka() if apply else find_kafka()
    if apply:
        applied = apply_grants(settings, dry_run=dry_run, principals=principals)
        _print_applied(applied, len(all_grants(settings, principals)), dry_run)
    elif commands:
        for line in acl_commands(settings, principals):
            click.echo(line)
    else:
        rows = [
            {"user": grant.user, "on": f"{grant.resource} {grant.name}", "may": operations}
            for grant, operations in group_by_resource(all_grants(settings, principals))
        ]
        print_rows(rows, ("user", "on", "may"), as_json)


def _print_applied(applied: AppliedGrants, total: int, dry_run: bool) -> None:
    done = "missing" if dry_run else "granted"
    for grant, operations in group_by_resource(applied.new):
        click.echo(f"{done}: {grant.user} may {', '.join(operations)} {grant.resource} {grant.name}")
    click.echo(f"{len(applied.new)} permissions {done}, {total} in total")
    if applied.surplus:
        click.echo("No service of this release needs these permissions. Once no older one runs, remove them:")
        for line in applied.surplus:
            click.echo(line)


def all_grants(settings: KafkaSettings, principals: Mapping[str, str] | None = None) -> list[Grant]:
    """Returns the permissions of all Kafka users, grouped by user. If `principals` (user name by service) is
    given, only these services are included, under these names. Several services may share a name."""
    by_user: dict[str, set[Grant]] = {}
    for service, name in (principals or {one: user(settings, one) for one in ACCESS}).items():
        needed = grants(settings, service) if service in ACCESS else ()
        by_user.setdefault(name, set()).update(structs.replace(grant, user=name) for grant in needed)
    return [grant for own in by_user.values() for grant in sorted(own)]


def group_by_resource(found: Sequence[Grant]) -> Iterator[tuple[Grant, list[str]]]:
    """Groups grants by user and resource, and yields each group's first grant with all its operations."""
    for _, same in groupby(found, key=lambda grant: (grant.user, grant.resource, grant.name)):
        first, *others = same
        yield first, [first.operation, *(grant.operation for grant in others)]


def acl_commands(settings: KafkaSettings, principals: Mapping[str, str] | None = None) -> Iterator[str]:
    """Yields every permission as a command for Kafka's `kafka-acls.sh`."""
    for grant, operations in group_by_resource(all_grants(settings, principals)):
        principal = f"User:{grant.user}"
        yield _acl_command(settings, "--add", principal, grant.resource, grant.name, operations)


def apply_grants(
    settings: KafkaSettings, *, dry_run: bool = False, principals: Mapping[str, str] | None = None
) -> AppliedGrants:
    """Grants every permission that the broker does not have yet; with `dry_run` it only returns them.

    Raises PermissionMissing unless we may alter the cluster, and NoAuthorizer.
    """
    principals = principals or {one: user(settings, one) for one in _SERVICES}
    wanted = all_grants(settings, principals)
    try:
        with open_admin(settings) as admin:
            present = {acl for name in set(principals.values()) for acl in _user_acls(admin, name)}
            new = [grant for grant in wanted if _acl(grant) not in present]
            if new and not dry_run:
                for _, error in admin.create_acls([_acl(grant) for grant in new])["failed"]:
                    raise error
    except ClusterAuthorizationFailedError as error:
        raise permission_missing(settings, "alter the cluster, which takes a super user") from error
    except SecurityDisabledError as error:
        raise NoAuthorizer(
            f"The broker at {settings.bootstrap} has no ACLs: set its authorizer.class.name; "
            f"{SECURITY_GUIDE}."
        ) from error
    except KafkaError as error:
        raise OperatorError(
            f"The broker at {settings.bootstrap} does not take the permissions ({broker_reason(error)}). If "
            "it has names of its own for users, give them with --principal. If it takes no ACLs from Kafka's "
            "clients, grant what this command lists without --apply in your provider's tools; "
            f"{MANAGED_GUIDE}."
        ) from error
    surplus = present - {_acl(grant) for grant in wanted}
    allowed = [acl for acl in surplus if acl.permission_type == ACLPermissionType.ALLOW]
    return AppliedGrants(tuple(new), tuple(sorted(_removal(settings, acl) for acl in allowed)))


def _acl(grant: Grant) -> Any:
    pattern = ResourcePattern(_RESOURCE[grant.resource], grant.name, ACLResourcePatternType.LITERAL)
    operation = _OPERATION[grant.operation]
    return ACL(f"User:{grant.user}", "*", operation, ACLPermissionType.ALLOW, pattern)


def _user_acls(admin: Any, name: str) -> Any:
    everything = ResourcePatternFilter(ResourceType.ANY, None, ACLResourcePatternType.ANY)
    acls, _ = admin.describe_acls(
        ACLFilter(f"User:{name}", None, ACLOperation.ANY, ACLPermissionType.ANY, everything)
    )
    # Confluent Cloud answers with a number in place of the service account that was asked for.
    return [
        ACL(f"User:{name}", one.host, one.operation, one.permission_type, one.resource_pattern)
        for one in acls
    ]


def _removal(settings: KafkaSettings, acl: Any) -> str:
    """Returns the command that removes an ACL."""
    pattern = acl.resource_pattern
    resource = ResourceType(pattern.resource_type).name.lower().replace("_", "-")
    operation = ACLOperation(acl.operation).name.replace("_", " ").title().replace(" ", "")
    command = _acl_command(settings, "--remove", acl.principal, resource, pattern.resource_name, [operation])
    if pattern.pattern_type == ACLResourcePatternType.PREFIXED:
        command += " --resource-pattern-type prefixed"
    return command + ("" if acl.host == "*" else f" --allow-host {acl.host}")


def _acl_command(
    settings: KafkaSettings, action: str, principal: str, resource: str, name: str, operations: list[str]
) -> str:
    words = ["kafka-acls.sh", "--bootstrap-server", settings.bootstrap]
    words += ["--command-config", "admin.properties", action, "--allow-principal", principal]
    for operation in operations:
        words += ["--operation", operation]
    words += [f"--{resource}"] if resource == "cluster" else [f"--{resource}", name]
    return shlex.join(words)
