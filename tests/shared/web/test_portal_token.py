"""The portal's token opens the routes below /portal, and no other token does."""

from __future__ import annotations

import pytest
from fastapi import APIRouter
from fastapi.testclient import TestClient

from garant.client.tokens import Token
from shared.web.api import add_portal_routes, guard_bodies, guarded, new_api


@pytest.fixture
def ask(monkeypatch, tmp_path):
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    monkeypatch.delenv("GARANT_PORTAL_TOKEN", raising=False)
    api, routes, own = new_api("test"), APIRouter(), Token("billing", "GARANT_BILLING_TOKEN")
    routes.add_api_route("/claims", lambda: None, methods=["GET"])
    routes.add_api_route("/claims", lambda: None, methods=["POST"])
    guard_bodies(api, own, "staff")
    api.include_router(routes, dependencies=guarded(own, "staff"))
    add_portal_routes(api, routes)

    def statuses(path, token):
        client = TestClient(api, headers={"Authorization": f"Bearer {token}"})
        return {client.get(path).status_code, client.post(path, json={}).status_code}

    return statuses


def test_each_token_opens_only_its_own_routes(ask, monkeypatch):
    monkeypatch.setenv("GARANT_PORTAL_TOKEN", "portal")
    assert ask("/portal/claims", "portal") == ask("/claims", "staff") == {200}
    assert ask("/portal/claims", "staff") == ask("/claims", "portal") == {401}


def test_the_routes_are_closed_until_the_portal_has_created_its_token(ask, tmp_path):
    assert ask("/portal/claims", "") == ask("/portal/claims", "portal") == {401}
    (tmp_path / "portal.token").write_text("portal\n")
    assert ask("/portal/claims", "portal") == {200}
