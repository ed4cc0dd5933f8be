/* The search field that picks items by name (`picker` in layout/ui.html). The server finds the matches. */
"use strict";

{
  const part = (picker, role) => picker.querySelector(`[role=${role}]`);
  const options = (picker) => [...picker.querySelectorAll("[role=option][data-id]")];
  const chips = (picker) => [...picker.querySelectorAll("button[data-id]")];

  /* Shows `html` as the list of options, or closes the list if `html` is empty. Pending searches are discarded. */
  function show(picker, html) {
    picker.asked = null;
    part(picker, "listbox").innerHTML = html;
    for (const option of options(picker)) if (chips(picker).some((chip) => chip.dataset.id === option.dataset.id)) option.remove();
    part(picker, "listbox").hidden = !part(picker, "option");
    part(picker, "combobox").ariaExpanded = Boolean(part(picker, "option"));
    highlight(picker);
  }

  /* Fetches and shows the matches. Returns false if a later search or update of the list has superseded this search. */
  async function search(picker, delay = 0) {
    const asked = picker.asked = {};
    await new Promise((resolve) => setTimeout(resolve, delay));
    if (picker.asked !== asked) return false;
    const address = `${picker.dataset.picker}&q=${encodeURIComponent(part(picker, "combobox").value.slice(0, 200))}`;
    const html = await fetch(address, { headers: { "hx-request": "true" } }).then((answer) => answer.ok ? answer.text() : "").catch(() => "");
    if (picker.asked !== asked) return false;
    show(picker, html);
    return true;
  }

  function highlight(picker, chosen) {
    for (const option of options(picker)) option.ariaSelected = option === chosen;
    part(picker, "combobox").ariaActiveDescendantElement = chosen ?? null;
    chosen?.scrollIntoView({ block: "nearest" });
  }

  function save(picker) {
    const hidden = picker.querySelector("[type=hidden]");
    hidden.value = chips(picker).map((chip) => chip.dataset.id).join(" ");
    for (const name of ["input", "change"]) hidden.dispatchEvent(new Event(name, { bubbles: true }));
    part(picker, "combobox").focus();
  }

  function pick(picker, option) {
    const field = part(picker, "combobox");
    const chip = picker.querySelector("template").content.firstElementChild.cloneNode(true);
    chip.dataset.id = option.dataset.id;
    chip.querySelector("span").innerHTML = option.innerHTML;
    if (!("several" in picker.dataset)) chips(picker)[0]?.remove();
    field.before(chip);
    show(picker, "several" in picker.dataset && !field.value ? part(picker, "listbox").innerHTML : "");
    save(picker); // before the text is cleared: the form for a new ticket guesses the caller from it
    field.value = "";
  }

  document.addEventListener("input", ({ target }) => {
    if (!target.matches("[data-picker] [role=combobox]")) return;
    highlight(target.closest("[data-picker]"));
    search(target.closest("[data-picker]"), 120);
  });

  /* Close a list on a click elsewhere, not on blur: on blur, a button below the list would move before the click lands. */
  document.addEventListener("click", ({ target }) => {
    const picker = target.closest("[data-picker]"), item = target.closest("[data-id]");
    for (const other of document.querySelectorAll("[data-picker]")) if (other !== picker) show(other, "");
    if (!picker) return;
    if (item?.matches("button")) { item.remove(); save(picker); }
    else if (item) pick(picker, item);
    else if (target.closest(".chips") && part(picker, "listbox").hidden) { part(picker, "combobox").focus(); search(picker); }
  });

  /* If text was typed, Enter picks the only match or highlights the first of several, and does not submit the form. */
  document.addEventListener("keydown", async (event) => {
    if (!event.target.matches("[data-picker] [role=combobox]") || event.ctrlKey || event.metaKey || event.isComposing) return;
    const picker = event.target.closest("[data-picker]"), current = picker.querySelector("[aria-selected=true]");
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.key === "Escape" && !part(picker, "listbox").hidden) event.preventDefault();
    if (event.key === "Escape" || event.key === "Tab") show(picker, "");
    if (!step && !(event.key === "Enter" && (current || event.target.value.trim()))) return;
    event.preventDefault();
    if (!current && (picker.asked || !options(picker).length) && !await search(picker)) return;
    const all = options(picker);
    if (!step && (current || all.length === 1)) pick(picker, current ?? all[0]);
    else highlight(picker, current ? all.at((all.indexOf(current) + step) % all.length) : all[0]);
  }, true);
}
