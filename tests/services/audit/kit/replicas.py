"""A replica of the SLA projection that has applied a story."""

from __future__ import annotations

from services.audit.replay.replica import JournalReplica


def replica_of(*stories):
    """Each story is one journal partition."""
    replica = JournalReplica()
    for partition, story in enumerate(stories):
        for offset, entry in enumerate(story.entries):
            replica.apply(partition, offset, entry)
    replica.problem = None
    return replica
