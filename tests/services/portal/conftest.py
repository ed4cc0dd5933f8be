"""The portal's pages are tested as the console's are."""

from tests.services.console.kit.pages import (
    check_declared_types,
    clean_environment,
    closed_ports,
    pytest_runtest_makereport,
    share_compiled_templates,
)

__all__ = [
    "check_declared_types",
    "clean_environment",
    "closed_ports",
    "pytest_runtest_makereport",
    "share_compiled_templates",
]
