"""The portal's endpoint for the descriptions of the work that was logged on a customer's tickets. The
response is indexed like `descriptions[TICKET][ENTRY]`."""

from garant.client.endpoint import Endpoint

LIST_OWN_WORK = Endpoint("GET", "/portal/accounts/{account}/work-descriptions", dict[str, dict[str, str]])
