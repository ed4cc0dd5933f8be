"""A response that says how far its work is."""

import os
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import httpx2 as httpx
from fastapi import FastAPI
from fastapi.responses import HTMLResponse
from starlette.middleware.gzip import GZipMiddleware

from services.console.staff.progress_response import respond_with_progress
from tests.cli.kit.commands import serve_api
from tests.kit.waiting import WITHIN_S


def test_progress_arrives_during_the_work_which_goes_on_when_the_browser_leaves():
    has_left, is_done = Event(), Event()

    def work(progress):
        progress(1, 4)
        if has_left.wait(WITHIN_S):
            is_done.set()
        return HTMLResponse("done")

    app = FastAPI()
    app.add_middleware(GZipMiddleware, minimum_size=500)
    with ThreadPoolExecutor(1) as workers, serve_api(app, "billing"):
        app.get("/")(lambda: respond_with_progress(workers, work))
        url = os.environ["GARANT_BILLING_URL"]
        with httpx.stream("GET", url) as response:
            assert any("<!--progress 25-->" in text for text in response.iter_text())
        has_left.set()
        assert is_done.wait(WITHIN_S)
        assert httpx.get(url).text.endswith("done")
