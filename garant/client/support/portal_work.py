"""The descriptions of a customer's time entries, indexed like descriptions[TICKET][ENTRY]."""

from garant.client.endpoint import Endpoint

LIST_OWN_WORK = Endpoint("GET", "/portal/accounts/{account}/work-descriptions", dict[str, dict[str, str]])
