"""What the portal's pod can do with all that it holds."""

from __future__ import annotations

ASK = """
import json, os, urllib.error, urllib.request

def status(service, path):
    headers = {"Authorization": "Bearer " + os.environ["GARANT_PORTAL_TOKEN"]}
    request = urllib.request.Request(os.environ[f"GARANT_{service}_URL"] + path, headers=headers)
    try:
        return urllib.request.urlopen(request, timeout=30).status
    except urllib.error.HTTPError as error:
        return error.code

staff = {"BILLING": "/subscriptions", "SUPPORT": "/tickets", "STATUS": "/incidents"}
print(json.dumps({
    "secrets": sorted(name for name in os.environ if name.endswith(("_TOKEN", "_KEY", "_DATABASE_URL"))
                      and name.startswith("GARANT_")),
    "kafka": sorted(name for name in os.environ if name.startswith("GARANT_KAFKA_")),
    "staff": {service: status(service, path) for service, path in staff.items()},
    "own": {service: status(service, "/portal/no-such-route") for service in staff},
}))
"""
"""A program for the pod. A token is checked before the route is looked for, so 404 says that it was taken."""
CONFINED = {
    "secrets": ["GARANT_PORTAL_TOKEN"],
    "kafka": [],
    "staff": {"BILLING": 401, "SUPPORT": 401, "STATUS": 401},
    "own": {"BILLING": 404, "SUPPORT": 404, "STATUS": 404},
}
"""What it must print."""
