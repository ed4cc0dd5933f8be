"""Who hears of maintenance that was moved silently, and cancelled a moment later."""

from types import SimpleNamespace

from services.status.page.subscribers import posts


def test_a_cancellation_adds_no_readers_to_a_silent_move(monkeypatch):
    changes = [
        SimpleNamespace(action=action, notify_subscribers=notifies, notify_customers=notifies)
        for action, notifies in (("cancelled", True), ("changed", False))
    ]
    monkeypatch.setattr(posts, "_read_changes", lambda *_: changes)
    for phase, is_told in (("announced/1", False), ("cancelled", True)):
        audience = posts.read_audience(None, f"maintenance/m/{phase}")
        assert (audience.notify_subscribers, audience.notify_customers) == (is_told, is_told)
