"""Adds members of staff."""

from __future__ import annotations

from sqlalchemy import insert

from services.support.tables import staff

NOW = "2026-11-06T09:00:00Z"


def add_staff(engine, **roles):
    with engine.begin() as connection:
        for name, role in roles.items():
            row = {"person": name, "name": name, "email": f"{name}@vendor.example", "roles": [role]}
            connection.execute(insert(staff).values(row | {"invited": name != "sso"}))
