/* The field in which things are chosen by name (`picker` in layout/ui.html). The server says what matches. */
"use strict";

{
  const part = (picker, role) => picker.querySelector(`[role=${role}]`);
  const options = (picker) => [...picker.querySelectorAll("[role=option][data-id]")];
  const chips = (picker) => [...picker.querySelectorAll("button[data-id]")];

  /* An empty `html` closes the list. Answers that are still on their way no longer count. */
  function show(picker, html) {
    picker.asked = null;
    part(picker, "listbox").innerHTML = html;
    for (const option of options(picker)) if (chips(picker).some((chip) => chip.dataset.id === option.dataset.id)) option.remove();
    part(picker, "listbox").hidden = !part(picker, "option");
    part(picker, "combobox").ariaExpanded = Boolean(part(picker, "option"));
    highlight(picker);
  }

  /* Returns whether the list now shows this search's matches. */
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
    save(picker); // while the typed words are there: a new ticket guesses the caller from them
    field.value = "";
  }

  document.addEventListener("input", ({ target }) => {
    if (!target.matches("[data-picker] [role=combobox]")) return;
    highlight(target.closest("[data-picker]"));
    search(target.closest("[data-picker]"), 120);
  });

  /* A list closes after a click elsewhere, and not on blur: the button below it would move from under the pointer. */
  document.addEventListener("click", ({ target }) => {
    const picker = target.closest("[data-picker]"), item = target.closest("[data-id]");
    for (const other of document.querySelectorAll("[data-picker]")) if (other !== picker) show(other, "");
    if (!picker) return;
    if (item?.matches("button")) { item.remove(); save(picker); }
    else if (item) pick(picker, item);
    else if (target.closest(".chips") && part(picker, "listbox").hidden) { part(picker, "combobox").focus(); search(picker); }
  });

  /* After typed words Enter picks the only match, or goes to the first of several, and does not send the form. */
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
