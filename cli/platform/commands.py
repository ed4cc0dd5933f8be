"""`garant platform`: commands with which platform engineers prepare and check an installation."""

from __future__ import annotations

from cli.lazy_group import LazyGroup

app = LazyGroup(
    {
        "Kafka": {
            "topics": ("cli.platform.topics:topics", "List topics; create and correct them."),
            "permissions": ("cli.platform.permissions:permissions", "List and grant Kafka permissions."),
            "strimzi": ("cli.platform.strimzi:strimzi", "Write topics and users for Strimzi."),
            "asyncapi": ("cli.platform.asyncapi:asyncapi", "Describe all topics as AsyncAPI."),
        },
        "Installations": {
            "check": (
                "cli.platform.check:check",
                "Find problems that would keep services from starting.",
            ),
            "upgrade": ("cli.format1.command:upgrade", "Convert an installation of format 1."),
        },
    },
    help="Prepare and check an installation.",
)
