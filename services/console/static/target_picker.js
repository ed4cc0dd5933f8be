/* The list from which targets are picked (`offered_targets` in layout/ui.html). Of a thousand it shows those that
are ticked and the first few that the typed words find, so that Tab and a thumb get past it. */
"use strict";

{
  const OFFERED_MOST = 6;
  const fold = (text) => text.normalize("NFKD").replace(/\p{M}/gu, "").toLowerCase().replaceAll("ß", "ss");
  const searchField = (picker) => picker.querySelector("[name=targets]");
  const shownBoxes = (picker) => [...picker.querySelectorAll("label:not([hidden]) > [data-words]")];

  function narrow(picker) {
    const words = fold(searchField(picker).value).split(/\s+/);
    let found = 0;
    for (const box of picker.querySelectorAll("[data-words]")) {
      const isFound = !box.checked && words.every((word) => box.dataset.words.includes(word));
      if (isFound) found += 1;
      const stays = box.checked || box === document.activeElement;
      box.parentElement.hidden = !stays && !(isFound && found <= OFFERED_MOST);
    }
    picker.querySelector("[data-more]").hidden = found <= OFFERED_MOST;
  }

  /* The words that found it are cleared: the server would take them for one more target. */
  function pick(picker, box) {
    const field = picker.querySelector("[name=picked]");
    const others = field.value.split(" ").filter((id) => id && id !== box.value);
    field.value = (box.checked ? [...others, box.value] : others).join(" ");
    if (box.checked) searchField(picker).value = "";
  }

  document.addEventListener("input", ({ target }) => {
    const picker = target.closest("[data-picker]");
    if (!picker) return;
    if (target.matches("[data-words]")) pick(picker, target);
    narrow(picker);
  });

  /* Arrows lead through the list. Enter ticks, and after typed words it does not send the form. */
  document.addEventListener("keydown", (event) => {
    const picker = event.target.closest("[data-picker]");
    if (!picker || event.ctrlKey || event.metaKey) return;
    const field = searchField(picker);
    const stops = [field, ...shownBoxes(picker)];
    const offered = stops.filter((one) => one !== field && !one.checked);
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) stops[stops.indexOf(event.target) + step]?.focus();
    else if (event.key !== "Enter") return;
    else if (event.target.matches("[data-words]")) { event.target.click(); field.focus(); }
    else if (event.target !== field || !field.value.trim() || !offered.length) return;
    else if (offered.length === 1) offered[0].click();
    else offered[0].focus();
    event.preventDefault();
  });

  const narrowAll = () => document.querySelectorAll("[data-picker]").forEach(narrow);
  document.addEventListener("htmx:afterSettle", narrowAll);
  narrowAll();
}
