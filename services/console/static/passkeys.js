/* Creates or uses a passkey when a form with data-passkey ("create" or "get") is submitted, and sends the
response with the form. The form's data-problem elements explain why that failed. */
"use strict";

/* Browsers offer passkeys only over https or on localhost, and never at an IP address. */
const hasPasskeys = Boolean(window.PublicKeyCredential?.parseRequestOptionsFromJSON) && !/^[\d.]+$|:/.test(location.hostname);

function showProblem(form, name) {
  for (const note of form.querySelectorAll("[data-problem]")) note.hidden = note.dataset.problem !== name;
}

function serializeCredential(credential) {
  try { return JSON.stringify(credential.toJSON()); } catch { /* Some password managers' credentials lack it. */ }
  const encode = (bytes) => bytes && new Uint8Array(bytes).toBase64({ alphabet: "base64url", omitPadding: true });
  const names = ["clientDataJSON", "attestationObject", "authenticatorData", "signature"];
  const response = Object.fromEntries(names.map((name) => [name, encode(credential.response[name])]));
  return JSON.stringify({ rawId: encode(credential.rawId), response });
}

async function askForPasskey(form) {
  const answer = await fetch(`${form.getAttribute("action")}/options`, { method: "POST", body: new URLSearchParams(new FormData(form)) });
  if (!answer.ok) return ""; /* The form then meets the same refusal, and gets a page that explains it. */
  const method = form.dataset.passkey;
  const parse = method === "create" ? "parseCreationOptionsFromJSON" : "parseRequestOptionsFromJSON";
  return serializeCredential(await navigator.credentials[method]({ publicKey: PublicKeyCredential[parse](await answer.json()) }));
}

for (const form of document.querySelectorAll("form[data-passkey]")) {
  const button = form.querySelector("button");
  if (!hasPasskeys) {
    showProblem(form, "unavailable");
    form.querySelector("fieldset").hidden = true;
  }
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    button.disabled = true;
    showProblem(form, "");
    try {
      form.elements.response.value = await askForPasskey(form);
      form.submit();
    } catch (error) {
      showProblem(form, { InvalidStateError: "known", SecurityError: "unavailable" }[error.name] ?? "cancelled");
    }
    button.disabled = false;
  });
}
