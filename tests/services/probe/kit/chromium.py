"""What Chromium makes of a list of URLs. It verifies certificates, and trusts the test's authority."""

import asyncio
import os
import subprocess
import sys

import pytest
from playwright.async_api import async_playwright

from tests.kit.plugins.selection import find_browser

# What `certutil -A -t C,,` does, with the libraries that Chromium itself needs.
TRUST = """
import sys
from ctypes import CDLL, c_uint, c_void_p as pointer
nss, smime, der = CDLL("libnss3.so"), CDLL("libsmime3.so"), sys.stdin.buffer.read()
nss.PK11_GetInternalKeySlot.restype = smime.CERT_DecodeCertFromPackage.restype = pointer
assert nss.NSS_InitReadWrite(b"sql:" + sys.argv[1].encode()) == 0
slot = pointer(nss.PK11_GetInternalKeySlot())
assert nss.PK11_InitPin(slot, None, b"") == 0
certificate, trust = pointer(smime.CERT_DecodeCertFromPackage(der, len(der))), (c_uint * 3)()
assert nss.PK11_ImportCert(slot, certificate, pointer(), b"test", 0) == 0
assert nss.CERT_DecodeTrustString(trust, b"C,,") == 0
assert nss.CERT_ChangeCertTrust(None, certificate, trust) == 0
"""
ARGUMENTS = [
    "--no-sandbox",
    "--no-proxy-server",
    "--disable-site-isolation-trials",  # this and the next three: or each navigation starts a process
    "--process-per-site",
    "--renderer-process-limit=1",
    "--disable-features=RenderDocument,ProactivelySwapBrowsingInstance,SpareRendererForSitePerProcess,"
    # Playwright's own list is replaced by this one.
    "HttpsUpgrades,HttpsFirstBalancedModeAutoEnable,MediaRouter,OptimizationHints,NetworkTimeServiceQuerying",
    "--disable-gpu",
    "--host-resolver-rules=MAP *.test 127.0.0.1, MAP *.test. 127.0.0.1, MAP * ~NOTFOUND, "
    "EXCLUDE 127.0.0.1, EXCLUDE localhost",
]


async def browse(urls, endless_urls, downloads, authority, home, meanwhile):
    """Returns Chromium's major version, and for each URL "ok", "status NNN", its error, "loading" or
    "nothing".

    The `endless_urls` stay open in tabs of their own until the others are done and `meanwhile` has ended.
    The `downloads` among `urls` are not shown, which would take most of the time.
    """
    found = find_browser()
    if found is None:
        pytest.fail("no Chromium here; on Debian: apt-get install chromium", pytrace=False)
    database = home / ".pki" / "nssdb"
    database.mkdir(parents=True)
    await asyncio.to_thread(
        subprocess.run, [sys.executable, "-c", TRUST, str(database)], input=authority.der, check=True
    )
    async with async_playwright() as play:
        environment = {**os.environ, "HOME": str(home)}
        browser = await play.chromium.launch(executable_path=found, args=ARGUMENTS, env=environment)
        context = await browser.new_context(viewport={"width": 50, "height": 50})
        waiting = {url: await Tab().open(context) for url in endless_urls}
        visits = [asyncio.create_task(tab.visit(url)) for url, tab in waiting.items()]
        tab = await Tab().open(context)
        await tab.session.send("Emulation.setScriptExecutionDisabled", {"value": True})  # saves time
        seen = {url: await asyncio.wait_for(tab.download(url), 60) for url in downloads}
        seen |= {url: await asyncio.wait_for(tab.visit(url), 60) for url in urls if url not in seen}
        await meanwhile()
        for (url, tab), visit in zip(waiting.items(), visits, strict=True):
            seen[url] = tab.shown()
            visit.cancel()
        await browser.close()
    return int(browser.version.partition(".")[0]), seen


class Tab:
    async def open(self, context):
        self.session = await context.new_cdp_session(await context.new_page())
        self.statuses, self.endings, self.has_data = {}, {}, set()
        self.request = None
        self.changed = asyncio.Event()
        self.session.on("Network.requestWillBeSent", self.note_request)
        self.session.on("Network.responseReceived", self.note_response)
        self.session.on("Network.dataReceived", lambda event: self.has_data.add(event["requestId"]))
        self.session.on("Network.loadingFinished", self.note_end)
        self.session.on("Network.loadingFailed", self.note_end)
        await self.session.send("Network.enable")
        return self

    def note_request(self, event):
        if event.get("type") == "Document":
            self.request = event["requestId"]

    def note_response(self, event):
        self.statuses[event["requestId"]] = event["response"]["status"]

    def note_end(self, event):
        self.endings.setdefault(event["requestId"], event.get("errorText"))
        self.changed.set()

    async def visit(self, url):
        navigation = await self.session.send("Page.navigate", {"url": url})
        while not (error := navigation.get("errorText")) and navigation["loaderId"] not in self.endings:
            self.changed.clear()
            await self.changed.wait()
        return error.removeprefix("net::") if error else self.shown(navigation["loaderId"])

    async def download(self, url):
        frame = (await self.session.send("Page.getFrameTree"))["frameTree"]["frame"]["id"]
        options = {"disableCache": True, "includeCredentials": True}
        request = {"frameId": frame, "url": url, "options": options}
        resource = (await self.session.send("Network.loadNetworkResource", request))["resource"]
        return "ok" if resource["success"] else resource["netErrorName"].removeprefix("net::")

    def shown(self, request=None):
        """What has become of `request`, or else of the tab's latest document."""
        request = request or self.request
        if request not in self.endings:
            return "loading" if request in self.has_data else "nothing"
        if error := self.endings[request]:
            return error.removeprefix("net::")
        return "ok" if self.statuses[request] < 400 else f"status {self.statuses[request]}"
