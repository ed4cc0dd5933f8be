"""An imitation of a Zendesk account on localhost, with pages of two."""

import json
import traceback
from datetime import datetime
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qsl, urlsplit

from tests.services.support.kit.zendesk_tickets import TIME_FIELD, USERS

LOGIN = {
    "grant_type": "client_credentials",
    "client_id": "garant",
    "client_secret": "s3cr3t",
    "scope": "read",
}
ORGANIZATIONS = [{"id": id, "name": f"Company {id}", "external_id": None} for id in (7, 8, 9)]


class ZendeskAccount(HTTPServer):
    """`faults` has, by path, the statuses of its next answers."""

    def __init__(self, check, clock):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url, self.check, self.clock = f"http://127.0.0.1:{self.server_port}", check, clock
        self.tickets, self.export, self.faults, self.paths, self.departures = {}, [], {}, [], []
        self.access, self.users = "first", USERS

    def save(self, *tickets):
        for ticket in tickets:
            self.tickets[str(ticket.now["id"])] = ticket
            self.export.append(ticket.now)

    def answer(self, path, query):
        match path.split("/"):
            case ["incremental", "tickets", "cursor"]:
                return self._export(query)
            case ["tickets", id, *_] if self.tickets[id].now["status"] == "deleted":
                return 404, {"error": "RecordNotFound"}
            case ["tickets", id]:
                return 200, {"ticket": self.tickets[id].now}
            case ["tickets", id, "audits"]:
                return self._page("audits", self.tickets[id].audits, query)
            case ["tickets", id, "conversation_log"]:
                return self._page("events", self.tickets[id].conversation, query)
            case ["users", id, "related"]:
                assigned = sum(one.now.get("assignee_id") == int(id) for one in self.tickets.values())
                return 200, {"user_related": {"assigned_tickets": assigned}}
            case [kind, "show_many"]:
                known = {"users": self.users, "organizations": ORGANIZATIONS}[kind]
                return 200, {kind: [one for one in known if str(one["id"]) in query["ids"].split(",")]}
        field = {"id": TIME_FIELD, "title": "Total time spent (sec)", "type": "integer", "active": True}
        return self._page(path, {"organizations": ORGANIZATIONS, "ticket_fields": [field]}[path], query)

    def _export(self, query):
        start, until = int(query.get("start_time", 0)), self.clock() / 1_000 - 60
        assert start <= until
        left = [
            (place, one)
            for place, one in enumerate(self.export, 1)
            if place > int(query.get("cursor", 0))
            and one.get("support_type") != "ai_agent"
            and start <= datetime.fromisoformat(one["updated_at"]).timestamp() <= until
        ]
        return 200, {
            "tickets": [one for _, one in left[:2]],
            "after_cursor": str(left[:2][-1][0]) if left else None,
            "after_url": f"{self.url}/elsewhere",
            "end_of_stream": len(left) <= 2,
        }

    def _page(self, key, items, query):
        end = int(query.get("page[after]", 0)) + 2
        meta = {"has_more": end < len(items), "after_cursor": str(end)}
        return 200, {key: items[end - 2 : end], "meta": meta, "links": {"next": f"{self.url}/elsewhere"}}

    def handle_error(self, *_):
        self.departures.append(traceback.format_exc())


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        if dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode())) == LOGIN:
            self._send(201, {"access_token": self.server.access, "token_type": "bearer", "expires_in": 1800})
        else:
            self._send(401, {"error": "invalid_client"})

    def do_GET(self):
        account, url = self.server, urlsplit(self.path)
        account.paths.append(path := url.path.removeprefix("/api/v2/"))
        if self.headers["Authorization"] != f"Bearer {account.access}":
            self._send(401, {"error": "invalid_token"})
        elif account.faults.get(path):
            self._send(account.faults[path].pop(0), {})
        else:
            self._send(*account.answer(path, dict(parse_qsl(url.query))))

    def _send(self, status, answer):
        if status < 300:
            url = urlsplit(self.path)
            self.server.check(self.command, url.path, dict(parse_qsl(url.query)), status, answer)
        self.send_response(status)
        if header := {429: ("Retry-After", "42"), 302: ("Location", "/elsewhere")}.get(status):
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())

    def log_message(self, *_):
        pass
