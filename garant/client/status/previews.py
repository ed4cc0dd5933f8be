"""Previews, which publish nothing. Their answers are the structs of `shared.previews`, as JSON."""

from typing import Any

from garant.client.endpoint import Endpoint

PREVIEW_CREDITS = Endpoint("POST", "/previews/credits", dict[str, Any])
PREVIEW_OUTAGE_IMPORT = Endpoint("POST", "/previews/outage-import", dict[str, Any])
COMPARE_TERMS = Endpoint("POST", "/previews/what-if", dict[str, Any])
