/* Adds live updates, keyboard shortcuts and saved drafts to the console's pages. Data attributes turn these on:
see docs/contributing/screens.md. */
"use strict";

const content = () => document.getElementById("content");
const isTyping = (element) => element.matches("input, textarea, select, [contenteditable]");

/* Live updates. A page is reloaded in place when a subject that its data-live lists has changed. */

const LIVE = "garant-live";
let stream = null;
let reloading = false;
let reloadAgain = false;
/* Counts the responses to forms. A reload that began before the latest response is stale, and is discarded. */
let answers = 0;
let answersBefore = 0;

async function reload() {
  if (content().querySelector("[data-once]")) return; /* a reload would lose a secret that is shown once */
  if ([...content().querySelectorAll("[data-keep-file]")].some((input) => input.files.length)) return; /* the file's preview would be lost */
  if (reloading) { reloadAgain = true; return; }
  reloading = true;
  answersBefore = answers;
  const main = content();
  await htmx.ajax("GET", location.pathname + location.search, {
    source: main, target: main, select: "#content", swap: "morph:outerHTML", headers: { [LIVE]: "1" },
  }).catch(() => {});
  reloading = false;
  if (reloadAgain) { reloadAgain = false; reload(); }
}

function listen() {
  if (stream || document.hidden) return;
  let wasLost = false;
  stream = new EventSource("/events");
  stream.onopen = () => { setOffline(false); if (wasLost) reload(); wasLost = false; };
  stream.onerror = () => {
    wasLost = true;
    setOffline(true);
    if (stream.readyState === EventSource.CLOSED) { stream = null; setTimeout(listen, 5000); reload(); }
  };
  stream.onmessage = (message) => {
    const changed = JSON.parse(message.data);
    const followed = content().dataset.live.split(" ");
    for (const subject of changed) htmx.trigger(document.body, `changed:${subject}`);
    if (followed.some((subject) => changed.includes(subject))) reload();
  };
}

let offlineTimer;
function setOffline(isOffline) {
  clearTimeout(offlineTimer);
  const toast = document.getElementById("offline");
  if (isOffline) offlineTimer = setTimeout(() => { toast.hidden = false; }, 3000);
  else toast.hidden = true;
}

/* A browser allows only a few connections to a server, so a hidden window closes its event stream. */
function followVisibility() {
  if (document.hidden) { stream?.close(); stream = null; }
  else { listen(); if (content().dataset.live) reload(); }
}

/* Drafts. The text of a field with data-draft is saved in localStorage, with the form's idempotency key: if only the
response was lost, submitting again has no second effect. A checkbox with data-box chooses who is emailed. If
the person unticked it, it is unticked again when text or files are restored. All other fields start with the server's values. */

const draftKey = (form) =>
  `garant ${document.body.dataset.person} ${location.pathname}${location.search} ${form.id}`;
const draftFields = (form) => [...form.querySelectorAll("[data-draft], [name=key]")];
const readDraft = (form) => JSON.parse(localStorage.getItem(draftKey(form)));
const draftBoxes = (form) => [...form.querySelectorAll("[data-box]")];

function saveDraft(form) {
  form.dataset.changed = "";
  if (!form.querySelector("[data-draft]")) return;
  const draft = Object.fromEntries(draftFields(form).map(({ name, value }) => [name, value]));
  /* A form that the server has returned shows the earlier choices as its defaults. */
  const earlier = readDraft(form)?.boxes ?? {};
  const chosen = draftBoxes(form).filter((box) => box.checked !== box.defaultChecked || box.dataset.box in earlier);
  draft.boxes = Object.fromEntries(chosen.map((box) => [box.dataset.box, box.checked]));
  try { localStorage.setItem(draftKey(form), JSON.stringify(draft)); } catch { /* The disk is full. */ }
}

/* Restores saved drafts. `sentBack` is the id of a form that the server has just returned with its input, as after an error. */
function restoreDrafts(sentBack) {
  for (const form of document.querySelectorAll("form[data-keep]")) {
    if ("changed" in form.dataset) continue;
    if (form.querySelector("[data-files]")) restoreFiles(form);
    if (form.id === sentBack) { saveDraft(form); continue; }
    const draft = readDraft(form);
    if (!draft) continue;
    for (const field of draftFields(form)) field.value = draft[field.name] ?? field.value;
    offerSentences(form);
    if ([...form.querySelectorAll("[data-draft]")].some((field) => field.value && !isOffered(field))) restoreUnticked(form);
    form.dataset.changed = "";
  }
}

function restoreUnticked(form) {
  const chosen = readDraft(form)?.boxes ?? {};
  const unticked = draftBoxes(form).filter((box) => chosen[box.dataset.box] === false);
  for (const box of unticked) box.checked = false;
  if (!unticked.length) return;
  /* Update what depends on the boxes, such as the count of recipients. While the page loads, htmx is not listening yet. */
  htmx.process(form);
  htmx.trigger(form, "change");
}

/* A field with data-sentences is prefilled with a sentence for the chosen status, until the person edits any such field. */
const isOffered = (field) => Object.values(JSON.parse(field.dataset.sentences ?? "{}")).includes(field.value);

function offerSentences(form, edited) {
  const fields = [...form.querySelectorAll("[data-sentences]")];
  const unwritten = fields.filter((field) => field !== edited && (!field.value || isOffered(field)));
  for (const field of unwritten) {
    field.value = unwritten.length < fields.length ? "" : JSON.parse(field.dataset.sentences)[form.elements.status.value];
  }
}

const isSentBack = (xhr) => xhr.status === 422 || xhr.getResponseHeader("garant-draft") === "keep";

function forgetDraft(key, form) {
  localStorage.removeItem(key);
  storeFiles((store) => store.delete(key));
  delete form.dataset.changed;
}

/* Attachments are chosen, dropped or pasted, and the form's file input holds them. Until the form is submitted they are
also saved in IndexedDB, because localStorage takes only text. */

const WITH_FILES = "form:has([data-files])";
/* Returns the enclosing form that takes files, or else the first such form on the page. */
const formWithFiles = (element) => element.closest(WITH_FILES) ?? document.querySelector(WITH_FILES);

function storeFiles(use) {
  return new Promise((resolve) => {
    const opening = indexedDB.open("garant");
    opening.onupgradeneeded = () => opening.result.createObjectStore("files");
    opening.onsuccess = () => {
      const request = use(opening.result.transaction("files", "readwrite").objectStore("files"));
      request.onsuccess = () => { opening.result.close(); resolve(request.result); };
    };
  });
}

function showFiles(form, files) {
  const field = form.querySelector("[data-files]");
  const sent = new DataTransfer();
  for (const file of files) sent.items.add(file);
  field.querySelector("input").files = sent.files;
  const list = field.querySelector("ul");
  list.hidden = !files.length;
  list.replaceChildren(...files.map((file) => {
    const entry = field.querySelector("template").content.cloneNode(true);
    const size = entry.querySelector("small");
    const button = entry.querySelector("button");
    entry.querySelector("span").textContent = file.name;
    size.textContent = size.textContent.replace("{n}", Math.ceil(file.size / 1024));
    button.title = button.title.replace("{name}", file.name);
    button.onclick = () => chooseFiles(form, files.filter((other) => other !== file));
    return entry;
  }));
}

function chooseFiles(form, files) {
  const field = form.querySelector("[data-files]");
  const isTooLarge = files.reduce((size, file) => size + file.size, 0) > Number(field.dataset.most);
  field.querySelector(".error").hidden = !isTooLarge;
  if (isTooLarge) return;
  showFiles(form, files);
  saveDraft(form);
  storeFiles((store) => store.put(files, draftKey(form)));
}

function addFiles(form, files) {
  chooseFiles(form, [...form.querySelector("[data-files] input").files, ...files]);
}

async function restoreFiles(form) {
  showFiles(form, []);
  const files = await storeFiles((store) => store.get(draftKey(form)));
  if (files?.length) { showFiles(form, files); restoreUnticked(form); }
}

/* Uses a temporary input, because choosing files in the form's own input would replace its earlier files. */
function openFileChoice(form) {
  const input = Object.assign(document.createElement("input"), { type: "file", multiple: true });
  input.onchange = () => addFiles(form, input.files);
  input.click();
}

function dropFiles(event) {
  const form = formWithFiles(event.target);
  if (!form || !event.dataTransfer.types.includes("Files")) return;
  event.preventDefault();
  form.toggleAttribute("data-dropping", event.type === "dragover");
  if (event.type === "drop") {
    const dropped = [...event.dataTransfer.items].filter((item) => !item.webkitGetAsEntry()?.isDirectory);
    addFiles(form, dropped.map((item) => item.getAsFile()).filter(Boolean));
  }
}

function pasteFiles(event) {
  const { files, types } = event.clipboardData;
  const form = event.target.closest(WITH_FILES);
  /* Office programs copy text together with a picture of it, which must not become an attachment. */
  const isText = types.includes("text/plain") && types.includes("text/html");
  if (!form || !files.length || isText) return;
  event.preventDefault();
  addFiles(form, files);
}

/* Replaces a chosen file by a copy in memory. The confirmed file is then the previewed one, even if it changes on
disk, and choosing the same file again still fires a change event. */
async function keepFile(input) {
  const isSentAtOnce = "sendAtOnce" in input.dataset;
  const [file] = input.files;
  const isTooLarge = file?.size > Number(input.dataset.most);
  input.parentElement.querySelector(".error").hidden = !isTooLarge;
  /* Another file needs its own preview and its own answers before it can be confirmed. */
  input.form.querySelector("[data-of-file]")?.replaceChildren();
  /* Clear the old preview only if there is no usable file. Otherwise its choices are submitted with the new file. */
  if (isSentAtOnce && (!file || isTooLarge)) document.querySelector(input.form.getAttribute("hx-target")).replaceChildren();
  if (isTooLarge) input.value = "";
  if (!file || isTooLarge) return;
  const copy = new DataTransfer();
  copy.items.add(new File([await file.arrayBuffer()], file.name));
  input.files = copy.files;
  if (isSentAtOnce) input.form.requestSubmit();
}

/* Updates the form's progress bar from the markers that precede a slow response: see progress_response.py. */
function showProgress({ detail: { elt, xhr } }) {
  const bar = elt.matches("form") && elt.querySelector(".working progress");
  if (!bar) return;
  bar.value = 0;
  xhr.addEventListener("progress", () => {
    bar.value = xhr.responseText.match(/<!--progress (\d+)-->$/)?.[1] ?? bar.value;
  });
}

/* Morphing leaves open elements, edited forms, pictures and the notice after a form unchanged. An edited form stays
even if the reloaded page lacks it: the response to submitting it then says who acted first. */
const STAYS = "#notice, form[data-changed]";
/* Whether the current swap comes from a live reload, and not from the person's action. */
let isLive = false;
Object.assign(Idiomorph.defaults.callbacks, {
  beforeNodeMorphed: (old) => !(old instanceof Element && old.matches(isLive ? "form[data-changed], .picture, .preview, .audience" : "form[data-changed], .picture")),
  beforeNodeRemoved: (old) => !(isLive && old instanceof Element && (old.matches(STAYS) || old.querySelector(STAYS))),
  beforeAttributeUpdated: (name, element) => !(name === "open" && element.matches("details:not([data-wrong]), dialog")),
});
/* Replaces Idiomorph's own htmx extension, which focuses the first field even while somebody is typing elsewhere. */
htmx.defineExtension("morph", {
  handleSwap: (style, target, fresh) => {
    const [kind, morphStyle] = style.split(":");
    if (kind !== "morph") return false;
    /* In an untouched edit form, a field that kept its old value would count as the person's change. */
    const ignoreActiveValue = isLive && !document.activeElement?.form?.elements.opened;
    Idiomorph.morph(target, fresh.children, { morphStyle, ignoreActiveValue });
    htmx.process(target);
    return true;
  },
});

/* After the response to a form, focuses the first invalid field, or else the page's autofocus field. */
function placeCursor() {
  const wrong = content().querySelector("[aria-invalid]");
  (wrong ?? content().querySelector("[autofocus]"))?.focus();
  /* An error that belongs to no field may be far above the button that was pressed. */
  if (!wrong) content().querySelector("form :is(.bad, .error)[role=alert]:not([hidden])")?.scrollIntoView({ block: "nearest" });
}

/* Keyboard shortcuts. Pressing the key in an element's data-key clicks the element. A sequence is written "g t". */

let firstKey = "";
let firstKeyTimer;

function pressKey(event) {
  if (event.defaultPrevented || event.altKey || document.querySelector("dialog[open]")) return;
  if (event.key === "Escape" && isTyping(event.target)) event.target.blur();
  const withControl = event.ctrlKey || event.metaKey;
  if (!withControl && isTyping(event.target)) return;
  const key = withControl ? `Control+${event.key.toLowerCase()}` : event.key;
  const pressed = firstKey ? `${firstKey} ${key}` : key;
  const keyed = [...document.querySelectorAll("[data-key]")];
  const match = keyed.find((element) => element.dataset.key === pressed);
  clearTimeout(firstKeyTimer);
  firstKey = "";
  if (match) {
    event.preventDefault();
    if (event.repeat) return;
    match.focus({ preventScroll: !isTyping(match) });
    match.click();
  } else if (keyed.some((element) => element.dataset.key.startsWith(`${pressed} `))) {
    firstKey = pressed;
    firstKeyTimer = setTimeout(() => { firstKey = ""; }, 1500);
  } else if (pressed === "j" || pressed === "k") moveInList(pressed === "j" ? 1 : -1);
}

function moveInList(step) {
  const entries = [...content().querySelectorAll("[data-list] a[href]:first-of-type, [data-list] [data-entry]")];
  const now = entries.indexOf(document.activeElement);
  const next = now < 0 ? (step > 0 ? 0 : entries.length - 1) : Math.min(Math.max(now + step, 0), entries.length - 1);
  entries[next]?.focus();
}

/* Popovers, such as the choice of a severity. The arrow keys move between the choices, and choosing closes the popover. */

function moveInPopover(event) {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  const popover = event.target.closest("main [popover]");
  if (!step || !popover || event.target.matches("input, textarea, select")) return;
  const choices = [...popover.querySelectorAll("button, a[href], summary")].filter((one) => one.checkVisibility());
  choices[(choices.indexOf(event.target) + step + choices.length) % choices.length]?.focus();
  event.preventDefault();
}

/* Inserts the element's value at the cursor of the field whose id is in data-insert. */
function insertText(element) {
  const field = document.getElementById(element.dataset.insert);
  element.closest("[popover]")?.hidePopover();
  field.focus();
  field.setRangeText(element.value, field.selectionStart, field.selectionEnd, "end");
  field.dispatchEvent(new Event("input", { bubbles: true }));
}

/* Copies the text of the element whose id is in data-copy. Without HTTPS, only execCommand is available. */
async function copyText(button) {
  const source = document.getElementById(button.dataset.copy);
  getSelection().selectAllChildren(source);
  const isCopied = await navigator.clipboard?.writeText(source.textContent).then(() => true, () => false);
  if (isCopied || document.execCommand("copy")) button.textContent = button.dataset.copied;
}

/* Opens the dialog in the template after the button. It is put outside #content, so that a reload cannot remove it. */
function enlargePicture(button) {
  const dialog = document.body.appendChild(button.nextElementSibling.content.firstElementChild.cloneNode(true));
  dialog.onclose = () => dialog.remove();
  dialog.showModal();
}

/* Hides the thumbnail of an attachment that is not a valid picture. The attachment's link stays. */
function hideBrokenPictures() {
  for (const image of document.querySelectorAll("[data-enlarge] img")) {
    if (image.complete && image.currentSrc && !image.naturalWidth) image.parentElement.hidden = true;
  }
}

/* Makes an iframe with data-fit as tall as its content, so that only the window scrolls. */
function fitFrame(event) {
  if (event.target.matches?.("iframe[data-fit]")) {
    event.target.style.height = `${event.target.contentDocument.documentElement.scrollHeight + 2}px`;
  }
}

/* The command palette. The server finds the matches. If Enter is pressed before they arrive, the first one opens then. */

let opensFirst = false;
const hasMatches = () =>
  document.getElementById("matches").dataset.text === document.querySelector("#palette input").value;

function openPalette() {
  const palette = document.getElementById("palette");
  const input = palette.querySelector("input");
  palette.showModal();
  input.select();
  htmx.trigger(input, "open");
}

function choose(option) {
  const input = document.querySelector("#palette input");
  for (const other of document.querySelectorAll("#matches [aria-selected]")) other.removeAttribute("aria-selected");
  option?.setAttribute("aria-selected", "true");
  option?.scrollIntoView({ block: "nearest" });
  if (option) input.setAttribute("aria-activedescendant", option.id);
  else input.removeAttribute("aria-activedescendant");
}

function keyInPalette(event) {
  const options = [...document.querySelectorAll("#matches [role=option]")];
  const now = options.findIndex((option) => option.hasAttribute("aria-selected"));
  opensFirst = event.key === "Enter" && !hasMatches();
  if (event.key === "ArrowDown") choose(options[(now + 1) % options.length]);
  else if (event.key === "ArrowUp") choose(options[(now - 1 + options.length) % options.length]);
  else if (event.key !== "Enter") return;
  else if (!opensFirst) options[Math.max(now, 0)]?.click();
  event.preventDefault();
}

/* Opens the help dialog, which lists the shortcuts of the elements on this page. */
function openHelp() {
  const help = document.getElementById("help");
  const list = help.querySelector("dl");
  const own = list.dataset.ownKeys.split(";").map((one) => one.split("|"));
  const shown = [...document.querySelectorAll("[data-key]")].map((element) => [
    element.dataset.label || element.getAttribute("aria-label") || element.querySelector("span")?.textContent || element.textContent.trim(),
    element.dataset.key.replace(/Control\+(.)(.*)/, (_, first, rest) => `Ctrl ${first.toUpperCase()}${rest}`),
  ]);
  list.replaceChildren(...[...shown, ...own].filter(([label]) => label).map(([label, keys]) => {
    const row = document.createElement("div");
    const term = document.createElement("dt");
    const definition = document.createElement("dd");
    term.textContent = label;
    for (const key of keys.split(" ")) {
      const shownKey = document.createElement("kbd");
      shownKey.textContent = key.length === 1 ? key.toUpperCase() : key;
      definition.append(shownKey);
    }
    row.append(term, definition);
    return row;
  }));
  help.showModal();
}

/* Writes the number of ticked amounts, and their total in each currency, into data-ticked-total. */
function addUpTicked() {
  const output = document.querySelector("[data-ticked-total]");
  if (!output) return;
  const boxes = output.form.querySelectorAll("[data-currency]:checked"), cents = {};
  for (const { value, dataset: { currency } } of boxes) cents[currency] = (cents[currency] ?? 0) + Math.round(value * 100);
  const money = (currency) => (cents[currency] / 100).toLocaleString(document.documentElement.lang, { style: "currency", currency, currencyDisplay: "code" });
  output.value = [boxes.length, ...Object.keys(cents).sort().map(money)].join(" · ");
}

if (document.body.dataset.person !== undefined) {
  document.addEventListener("keydown", pressKey);
  document.addEventListener("keydown", moveInPopover);
  document.addEventListener("load", fitFrame, true);
  document.addEventListener("error", hideBrokenPictures, true);
  document.addEventListener("visibilitychange", followVisibility);
  document.addEventListener("toggle", (event) => {
    if (event.target.matches("details[open]")) event.target.querySelector("[autofocus]")?.focus();
  }, true);
  document.addEventListener("click", (event) => {
    if (event.target.closest("[data-palette]")) openPalette();
    else if (event.target.closest("[data-help]")) openHelp();
    else if (event.target.closest("[data-choose-files]")) openFileChoice(event.target.closest("form"));
    else if (event.target.closest("[data-insert]")) insertText(event.target.closest("[data-insert]"));
    else if (event.target.closest("[data-copy]")) copyText(event.target.closest("[data-copy]"));
    else if (event.target.closest("[data-enlarge]")) enlargePicture(event.target.closest("[data-enlarge]"));
    else if (event.target.matches('a[href^="#field-"]')) document.querySelector(`details:has(${event.target.hash})`)?.toggleAttribute("open", true);
    else if (event.target instanceof HTMLDialogElement) event.target.close();
  });
  document.getElementById("palette").addEventListener("keydown", keyInPalette);
  for (const name of ["dragover", "dragleave", "drop"]) document.addEventListener(name, dropFiles);
  document.addEventListener("paste", pasteFiles);
  document.addEventListener("change", ({ target }) => { if (target.matches("[data-keep-file]")) keepFile(target); });
  document.addEventListener("change", ({ target }) => {
    if (target.matches("[data-tick-all]")) {
      for (const box of target.form.querySelectorAll("li [type=checkbox]:enabled")) box.checked = target.checked;
      saveDraft(target.form);
    }
    addUpTicked();
  });
  document.body.addEventListener("htmx:beforeSend", showProgress);
  document.addEventListener("input", (event) => {
    const form = event.target.closest("form[data-keep]");
    if (form && event.target.matches("[data-sentences], [name=status]")) offerSentences(form, event.target);
    if (form) saveDraft(form);
    /* A result that was calculated from the form's earlier values no longer holds. */
    for (const result of form?.querySelectorAll("[data-until-edited]") ?? []) result.hidden = true;
  });
  document.addEventListener("focusin", ({ target }) => { if (isOffered(target)) target.select(); });
  document.body.addEventListener("htmx:beforeRequest", (event) => {
    const form = event.detail.elt;
    if (form.matches("form[data-keep]")) event.detail.xhr.draftKey = draftKey(form);
    if (form.matches("form")) {
      form.closest("main [popover]")?.hidePopover();
      document.getElementById("unsent").hidden = true;
    }
  });
  const sayUnsent = ({ detail }) => {
    if (!detail.requestConfig.elt.matches("form")) return;
    /* A 503 response explains the cause and what to do, so show its text. */
    const answer = new DOMParser().parseFromString(detail.xhr.responseText ?? "", "text/html");
    const reason = answer.querySelector(".nothing .hint");
    const toast = document.getElementById("unsent");
    toast.dataset.usual ??= toast.lastChild.textContent;
    toast.lastChild.textContent = reason
      ? `${answer.querySelector("h1").textContent}. ${reason.textContent}`
      : toast.dataset.usual;
    toast.hidden = false;
  };
  document.body.addEventListener("htmx:sendError", sayUnsent);
  /* A 5xx response, as when a service is unreachable, is not swapped in: the form keeps its text and idempotency key. */
  document.body.addEventListener("htmx:beforeSwap", (event) => {
    const { xhr, requestConfig, target } = event.detail;
    isLive = LIVE in requestConfig.headers;
    if (isLive && target === content() && answersBefore !== answers) event.detail.shouldSwap = false;
    if (xhr.status >= 500) sayUnsent(event);
    if (!xhr.draftKey) return;
    if (isSentBack(xhr)) delete requestConfig.elt.dataset.changed;
    else if (xhr.status < 400) forgetDraft(xhr.draftKey, requestConfig.elt);
  });
  /* Restore drafts right after the swap: a reload that came first would remove a form's error messages. */
  document.body.addEventListener("htmx:afterSwap", ({ target, detail }) => {
    addUpTicked();
    if (!target.closest("#matches")) restoreDrafts(isSentBack(detail.xhr) && detail.requestConfig.elt.id);
  });
  document.body.addEventListener("htmx:afterSettle", (event) => {
    if (event.target.closest("#matches")) {
      const first = document.querySelector("#matches [role=option]");
      choose(first);
      if (opensFirst && hasMatches()) first?.click();
    }
    /* Errors are shown beside their fields, so reopen a popover that contains one. */
    document.querySelector("main [popover]:not(:popover-open):has([role=alert])")?.showPopover();
    if (event.detail.requestConfig.elt.matches("form[method=post]")) { answers += 1; placeCursor(); }
  });
  setInterval(() => { if (!document.hidden && content().dataset.live) reload(); }, 60000);
  /* A page with data-waiting polls, because no event announces the change that it waits for. */
  setInterval(() => { if (!document.hidden && content().querySelector("[data-waiting]")) reload(); }, 4000);
  restoreDrafts();
  addUpTicked();
  hideBrokenPictures();
  listen();
}
