/* Puts the secret of a sign-in link into the form. It must never send the form: mail scanners run scripts. */
"use strict";

function fillInLink() {
  const hasSecret = location.hash.length > 1;
  if (hasSecret) document.getElementById("field-link").value = location.hash;
  document.getElementById("paste").hidden = hasSecret;
}

fillInLink();
addEventListener("hashchange", fillInLink);
