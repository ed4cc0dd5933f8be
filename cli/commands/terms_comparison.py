"""Decides whether `garant terms publish --if-changed` repeats terms that are already published."""

from __future__ import annotations

from msgspec.structs import replace

from cli.commands.terms_preview import list_differences
from garant.client.status.terms import TermsResponse
from garant.errors import OperatorError
from garant.events import TermsPublished


def find_repeated(
    draft: TermsPublished, listed: list[TermsResponse], states_built_in: bool
) -> TermsResponse | None:
    """Returns the newest version with the draft's date if it has the same content, whatever its name.
    Otherwise returns None. `listed` is newest first. `states_built_in` says whether the user gave
    `built_in_applied`.

    Raises OperatorError if the draft's name is published with other content, or was published and then
    replaced by different terms. Reverting a file in git must not seem to revert the terms.
    """
    versions = [version for version in listed if version.effective_on and version.verdict != "rejected"]
    # The first terms settle `built_in_applied` for all versions, often at a prompt and not in their file.
    settled = all(version.built_in_applied for version in versions)
    contradicts = states_built_in and draft.built_in_applied != settled

    def differences(version: TermsResponse) -> str:
        compared = draft if contradicts else replace(draft, built_in_applied=version.built_in_applied)
        return "\n".join(list_differences(version, compared))

    same_name = [version for version in versions if version.version == draft.version]
    if changes := next(filter(None, map(differences, same_name)), None):
        raise OperatorError(
            f"Version {draft.version} is already published with other content (published -> yours):\n"
            f"{changes}\nA published version cannot be changed. Restore these values, or give the "
            "file a new `version` and a future `effective_on`."
        )
    latest = next((version for version in versions if version.effective_on == draft.effective_on), None)
    if latest is None or latest.verdict == "partly rejected":
        return None
    if (changes := differences(latest)) and same_name:
        raise OperatorError(
            f"Version {draft.version} was replaced by version {latest.version} (published -> yours):\n"
            f"{changes}\nStop publishing this file. Or, to go back to its terms, give it a new `version` and "
            "a future `effective_on`."
        )
    return None if changes else latest
