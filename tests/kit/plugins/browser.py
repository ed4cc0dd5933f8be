"""A pytest plugin with the fixture `browser`."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from playwright.sync_api import Browser, expect, sync_playwright

from tests.kit.plugins.selection import find_browser
from tests.kit.waiting import WITHIN_S

_DISABLED_FEATURES = (
    # Each new context would load the pages of the browser's own toolbar, and each navigation set up more.
    *("WebUIOmniboxPopup", "WebUIOmniboxAimPopup", "PreloadTopChromeWebUI", "InitialWebUI"),
    *("SpareRendererForSitePerProcess", "RenderDocument"),
    # Our list replaces Playwright's, which has these.
    *("AvoidUnnecessaryBeforeUnloadCheckSync", "DestroyProfileOnBrowserClose", "PaintHolding", "LensOverlay"),
    *("HttpsUpgrades", "HttpsFirstBalancedModeAutoEnable", "MediaRouter", "ThirdPartyStoragePartitioning"),
    *("AvoidCorsURLLoaderRestartOnRedirect", "OptimizationHints", "NetworkTimeServiceQuerying"),
    *("AimEnabled", "PreconnectToSearch"),
)
_BROWSER_OPTIONS = (
    *("--no-sandbox", "--disable-gpu", "--disable-software-rasterizer"),
    "--js-flags=--max-opt=1",  # no page lives long enough for optimizing its scripts to pay
    f"--disable-features={','.join(_DISABLED_FEATURES)}",
)


@pytest.fixture(scope="module")
def browser(request: pytest.FixtureRequest) -> Iterator[Browser]:
    """A real Chromium. Its driver keeps an event loop running: no longer than one module's tests."""
    if any(one.path == request.path and "kafka_broker" in one.fixturenames for one in request.session.items):
        request.getfixturevalue("kafka_broker")  # its start calls `asyncio.run`, which fails beside that loop
    with sync_playwright() as play:
        started = play.chromium.launch(executable_path=find_browser(), args=_BROWSER_OPTIONS)
        started.on("context", lambda context: context.set_default_timeout(WITHIN_S * 1_000))
        expect.set_options(timeout=WITHIN_S * 1_000)
        yield started
        started.close()
