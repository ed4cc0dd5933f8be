"""What the groups of the status service share, and where each adds its tasks and routes."""

from dataclasses import dataclass, field
from pathlib import Path

from fastapi import APIRouter
from sqlalchemy import Engine

from services.status.runtime.tasks import Tasks
from services.status.settings import StatusSettings
from shared.database import Clock
from shared.restore.new_database import NewDatabaseGate
from shared.settings import KafkaSettings
from shared.web.peer_client import PeerClient


@dataclass(frozen=True)
class Process:
    """One run of the status service. `routes` are for staff, and `portal_routes` for the portal."""

    settings: StatusSettings
    kafka: KafkaSettings
    home: Path
    clock: Clock
    engine: Engine
    gate: NewDatabaseGate
    support: PeerClient
    tasks: Tasks = field(default_factory=Tasks)
    routes: list[APIRouter] = field(default_factory=list)
    portal_routes: list[APIRouter] = field(default_factory=list)
