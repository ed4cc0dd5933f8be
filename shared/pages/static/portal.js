/* Reloading in place keeps <details> open, and pauses while text is selected or the page is hidden. */
Idiomorph.defaults.callbacks.beforeAttributeUpdated = (name, element) => !(name === "open" && element.matches("details"));

document.addEventListener("htmx:beforeRequest", (event) => {
  if (event.target.id === "refresh" && (document.hidden || !getSelection().isCollapsed)) event.preventDefault();
});

document.addEventListener("htmx:afterRequest", (event) => {
  if (event.target.id === "refresh" && event.detail.xhr.status === 404) location.reload(); // for example, the incident was withdrawn
  const notice = document.getElementById("unsent");
  if (notice) notice.hidden = event.detail.xhr.status > 0 && event.detail.xhr.status < 500;
});

document.addEventListener("visibilitychange", () => document.getElementById("refresh")?.dispatchEvent(new Event("shown")));
