"""What the vendor wrote, as sections: the link to the binding text, the severities and the clauses."""

from __future__ import annotations

from garant.choices import Language
from garant.terms import Terms
from shared.terms.wording.locale import TermsLocale
from shared.terms.wording.sections import Paragraph, Section, Table


def add_own_words(
    locale: TermsLocale, terms: Terms, promises: list[Section], default: Language
) -> list[Section]:
    """Returns the `promises` sections with the vendor's own sections added before and after them. A text that
    is missing in the locale's language is shown in the `default` language, or else in any language."""
    languages, before, after = (locale.language, default), [], []
    if terms.binding_url:
        link = Paragraph("binding_url", terms.binding_url)
        before.append(Section("binding", locale.text("title_binding"), (locale.paragraph("binding"), link)))
    if definitions := terms.severities.pick("definition", *languages):
        rows = tuple((locale.severity_names[severity], text) for severity, text in definitions.items())
        head = locale.text("head_severity"), locale.text("head_definition")
        table = Table("severities", locale.text("severities"), head, rows)
        after.append(Section("severities", locale.text("title_severities"), (table,)))
    for clause in terms.clauses:
        text = Paragraph("clause", clause.text.pick(*languages))
        after.append(Section("clause", clause.title.pick(*languages), (text,)))
    if not promises and (before or after):  # if there is no section, pages and emails say this themselves
        promises = [Section("commitments", locale.text("title_commitments"), (locale.paragraph("nothing"),))]
    return [*before, *promises, *after]
