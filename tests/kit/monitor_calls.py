"""An address that real monitors call in tests. It reads each call as the receiver does."""

import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import yaml

from shared.locations.formats import FORMATS, read_call


class MonitorCalls(ThreadingHTTPServer):
    """A call to `address` is answered with `status`, and its reports go to `accepted` or `refused`. A call
    without reports is a sign of life. Other paths answer `other_status`; their bodies go to `others`."""

    def __init__(self, monitor):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.monitor, self.origin = monitor, f"http://127.0.0.1:{self.server_port}"
        self.address = f"{self.origin}/receiver/monitor/office_0a1b"
        self.status, self.other_status, self.signs_of_life = 200, 200, 0
        self.accepted, self.refused, self.others = [], [], []

    def pasted(self):
        """The YAML documents of the format's setup and sign of life."""
        texts = FORMATS[self.monitor].setup, FORMATS[self.monitor].sign_of_life
        return [one for text in texts for one in yaml.safe_load_all(text.replace("{address}", self.address))]


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        calls, status = self.server, self.server.status
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if calls.origin + self.path != calls.address:
            status = calls.other_status
            calls.others.append(body)
        elif reports := read_call(calls.monitor, body) if self.command == "POST" else []:
            (calls.accepted if status == 200 else calls.refused).extend(reports)
        else:
            calls.signs_of_life += 1
        self.send_response(status)
        self.end_headers()

    def do_GET(self):
        self.do_POST()

    def log_message(self, *_):
        pass


@contextmanager
def receiving_calls(monitor):
    with MonitorCalls(monitor) as calls:
        threading.Thread(target=calls.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield calls
        finally:
            calls.shutdown()
