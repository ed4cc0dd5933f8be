"use strict";
// Keeps an open page up to date. It fetches the page once a minute and replaces only the nodes that differ, so
// nothing jumps and the visitor's choices stay. If the page is stale anyway, a warning is shown.

const EVERY_MS = 60_000;
const OLD_MS = 180_000; // the page is rendered at least once a minute, and may be cached for another minute

const asOf = () => Date.parse(document.getElementById("as-of").dateTime);
// How far the server's clock is ahead of the browser's, in ms. Until that is known, the page counts as fresh.
let ahead = asOf() - Date.now();

const files = (page) =>
  [...page.querySelectorAll("link[rel=stylesheet], script")].map((one) => one.getAttribute("href") ?? one.getAttribute("src")).join();

function keepChoices(fresh) {
  const opened = document.querySelectorAll("details");
  fresh.querySelectorAll("details").forEach((one, place) => (one.open = opened[place]?.open ?? false));
  for (const chosen of document.querySelectorAll("input[id]")) {
    const same = fresh.getElementById(chosen.id);
    if (same) same.checked = chosen.checked;
  }
}

function renew(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  const inside = [...fresh.childNodes];
  const alike = inside.length && inside.length === old.childNodes.length;
  if (alike && old.cloneNode(false).isEqualNode(fresh.cloneNode(false)))
    [...old.childNodes].forEach((one, place) => renew(one, inside[place]));
  else old.replaceWith(fresh);
}

async function refresh(cache) {
  try {
    const answer = await fetch(location.href, { cache });
    // A 404 means, for example, a withdrawn incident. The first fetch never reloads, as that could loop for ever.
    if (answer.status === 404 && cache !== "default") return location.reload();
    if (!answer.ok) throw new Error(answer.statusText);
    const said = Date.parse(answer.headers.get("Date")) + 1_000 * (answer.headers.get("Age") ?? 0);
    if (said) ahead = said - Date.now();
    const fresh = new DOMParser().parseFromString(await answer.text(), "text/html");
    if (files(fresh) !== files(document)) return location.reload();
    keepChoices(fresh);
    renew(document.body, fresh.body);
    document.title = fresh.title;
  } catch {
    // The browser is offline or the server is unreachable. The next refresh retries, and a stale page gets a warning.
  }
  document.getElementById("old").hidden = Date.now() + ahead - asOf() < OLD_MS;
}

// Feeds link to single changes inside a closed <details>, which not every browser opens by itself.
document.getElementById(location.hash.slice(1))?.closest("details")?.setAttribute("open", "");

const refreshShown = () => document.hidden || refresh("no-cache");
refresh("default"); // reads the browser's cache, to find out whether the page was already stale on arrival
setInterval(refreshShown, EVERY_MS);
document.addEventListener("visibilitychange", refreshShown);
