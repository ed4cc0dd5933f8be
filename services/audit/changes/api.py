"""The route that says what has changed since a client last asked."""

from fastapi import APIRouter

from garant.client.status.events import Changes
from services.audit.changes.recent_changes import RecentChanges


def change_routes(recent: RecentChanges) -> APIRouter:
    routes = APIRouter(tags=["changes"])

    @routes.get("/changes")
    async def get_changes(after: str = "") -> Changes:
        """What has changed since the answer whose `cursor` is `after`; without it, every subject that has
        events. Waits up to a second for a change. Any instance takes the cursor, and may repeat a change."""
        return await recent.wait(after)

    return routes
