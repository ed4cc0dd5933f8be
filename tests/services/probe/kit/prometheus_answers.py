"""A server that answers queries as Prometheus would."""

import asyncio
import json
from contextlib import asynccontextmanager
from urllib.parse import parse_qs

from services.probe.check_runner import check_once
from services.probe.configuration.agents_file import Configuration

HIDDEN = "s3cret-t0ken"
NOW = 1_800_000_000_000


def configuration(url="http://127.0.0.1:1", checks=({"kind": "icmp"},), hosts=("app.example.ch",), **source):
    targets = [
        {"target": f"app-{n}", "name": "App", "host": host, "interval_s": 1, "checks": checks}
        for n, host in enumerate(hosts)
    ]
    prometheus = [{"location": "geneva", "url": url, **source}]
    return Configuration.model_validate(
        {"locations": ["geneva"], "prometheus": prometheus, "targets": targets}
    )


def vector(form, values):
    """The response to our query where each instance has this value, scraped just now."""
    at = float(form["time"][0])
    result = [
        {"metric": {"instance": instance, "garant_part": part}, "value": [at, str(number)]}
        for instance, value in values.items()
        for part, number in (("value", value), ("time", at))
    ]
    return 200, json.dumps({"status": "success", "data": {"resultType": "vector", "result": result}})


@asynccontextmanager
async def serving(respond=lambda form: vector(form, {"app.example.ch": 1}), tls=None):
    """Yields the port of a server, and the heads of the requests that it gets."""
    heads = []

    async def handle(reader, writer):
        heads.append((await reader.readuntil(b"\r\n\r\n")).decode())
        length = int(heads[-1].lower().partition("content-length: ")[2].split()[0])
        if answer := respond(parse_qs((await reader.readexactly(length)).decode())):
            head = f"HTTP/1.1 {answer[0]} X\r\nLocation: /other\r\nContent-Length: {len(answer[1])}\r\n\r\n"
            writer.write((head + answer[1]).encode())
        await reader.read()
        writer.close()

    async with await asyncio.start_server(handle, "127.0.0.1", 0, ssl=tls) as server:
        yield server.sockets[0].getsockname()[1], heads


async def try_once(url, **source):
    wanted = configuration(url, **source)
    patient = wanted.targets[0].model_copy(update={"interval_s": 60})
    ((_, result),) = await check_once(wanted.model_copy(update={"targets": (patient,)}), None)
    return result


QUERIES = {"total": "increase(served[5m])", "failed": 'increase(served{code=~"5[0-9]+"}[300s]) # not [1m]'}
