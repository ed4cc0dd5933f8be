"""Reads the vendor's region from billing's own copy of the profile, so it works while support is down."""

from __future__ import annotations

from sqlalchemy import Connection, select

from garant.client.billing.subscriptions import RegionResponse
from garant.errors import InvalidRequest
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import BRANDS, subscriptions
from shared.profile.region import needs_own_terms


def read_region(connection: Connection) -> RegionResponse:
    is_new = not connection.scalar(select(subscriptions).limit(1)) and not accepted_terms(connection).accepted
    return RegionResponse.model_validate(vars(BRANDS.read(connection)) | {"is_new": is_new})


def check_terms_come_first(region: RegionResponse) -> None:
    """Raises InvalidRequest if the vendor must publish terms before the first subscription. Otherwise that
    subscription would permanently set a time zone that the vendor has not chosen."""
    if region.is_new and needs_own_terms(region.country, region.zone):
        raise InvalidRequest(
            "publish your terms first, in the console or with `garant terms publish`: a subscription under "
            "the built-in terms would fix their time zone, Europe/Zurich, for good"
        )
