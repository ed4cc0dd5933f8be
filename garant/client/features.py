"""The endpoint with which billing and support each list the optional features that an installation uses."""

from __future__ import annotations

from garant.client.endpoint import Endpoint

LIST_FEATURES = Endpoint("GET", "/features", list[str])
