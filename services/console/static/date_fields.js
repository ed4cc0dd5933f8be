/* Works around two flaws of date inputs: they ignore pasted text, and submit a partial date as empty, which may mean "now". */
"use strict";

{
  const DATES = "input[type=date], input[type=datetime-local]";

  /* Pasting turns the field into a text input, because the server accepts dates in any usual format. */
  document.addEventListener("paste", (event) => {
    const field = document.activeElement;
    const text = event.clipboardData.getData("text").trim();
    if (!text || !field?.matches(DATES)) return;
    event.preventDefault();
    field.type = "text";
    field.value = text;
    field.focus();
    field.dispatchEvent(new Event("input", { bubbles: true }));
  });

  document.addEventListener("htmx:confirm", (event) => {
    if (!event.target.matches("form[method=post]")) return;
    const incomplete = [...event.target.querySelectorAll(DATES)].find((field) => field.validity.badInput);
    if (!incomplete) return;
    event.preventDefault();
    incomplete.reportValidity();
  });
}
