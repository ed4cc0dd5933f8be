"""A person's addresses and quotes leave other people's texts, and what those people wrote stays."""

import pytest

from services.support.tickets.erasure.quoted_person import REMOVED, QuotedPerson, find_name
from tests.shared.kit.quoted_emails import BANNER, join, mark, wrap

ADDRESS = "anna@client.example"
QUESTIONS = ["Why does the export of the invoices stop at page three?", "Can you call me at home tonight?"]
FIRM = "Client Ltd, 12 Long Street, 8000 Zurich, Switzerland"
HERS = join("Hello,", *QUESTIONS, f"Thanks\n--\nAnna Rossi\n+41 79 555 01 02\n{FIRM}")
NEW = "It fails for me too."
GMAIL = f"On Mon, 3 May 2027 at 10:00, Anna Rossi <{ADDRESS}> wrote:"
OUTLOOK = f"From: Anna Rossi <{ADDRESS}>\nSent: Monday, 3 May 2027 10:00\nTo: Support\nSubject: Export"
SUPPORT = "On Mon, 3 May 2027 at 11:00, Support <support@vendor.example> wrote:"
HEADINGS = [
    GMAIL,
    GMAIL.replace("<", "<\n"),
    OUTLOOK,
    f"---------- Forwarded message ---------\n{OUTLOOK}",
    OUTLOOK.replace(f" <{ADDRESS}>", "").replace("Anna Rossi", "Rossi, Anna"),
    "Le 03/05/2027 à 10:00, Anna Rossi a écrit :",
    "Am 03.05.2027 um 10:00 schrieb Anna Rossi <private@home.example>:",
]


def remove(text, emails=(HERS,)):
    return QuotedPerson([ADDRESS], ["Anna Rossi"], emails).remove_from(text)


@pytest.mark.parametrize("heading", HEADINGS)
@pytest.mark.parametrize("form", [str, mark, lambda text: mark(wrap(text, 30)), lambda text: wrap(text, 30)])
def test_a_quote_goes_with_its_heading_and_signature(heading, form):
    assert remove(join(NEW, heading, form(HERS), "Beat")) == join(NEW, REMOVED, "Beat")


@pytest.mark.parametrize(("heading", "form"), [(GMAIL, mark), (OUTLOOK, str)])
def test_answers_inside_the_quote_stay(heading, form):
    first, rest = HERS.split("\n\nCan")
    left = remove(join(heading, form(first), "Yes", form("Can" + rest)))
    assert left.replace("> ", "") == join(REMOVED, "Yes", REMOVED)


def test_a_quote_inside_somebody_elses_quote_goes_alone():
    def thread(inner):
        return join(NEW, SUPPORT, mark(join("We are on it.", inner, "Eve")))

    assert remove(thread(join(GMAIL, mark(HERS)))) == thread(REMOVED)


def test_the_persons_answer_below_their_own_quote_goes():
    hers = join(SUPPORT, mark("Does it work now?"), "No, and I am off sick.")
    left = remove(join(NEW, GMAIL, mark(hers)), [hers])
    assert ("sick" in left, "Anna" in left, "Does it work now?" in left) == (False, False, True)


def test_a_banner_above_the_quoted_text_does_not_hide_it():
    assert remove(join(NEW, OUTLOOK, BANNER, HERS)) == join(NEW, REMOVED, BANNER, REMOVED)


def test_a_quote_of_an_email_that_is_not_stored_goes_only_if_marks_show_where_it_ends():
    assert remove(join(NEW, GMAIL, mark(HERS)), []) == join(NEW, REMOVED)
    assert remove(join(NEW, OUTLOOK, HERS), []) == join(NEW, REMOVED, HERS)


def test_a_passage_without_a_heading_goes_if_it_is_marked_or_a_whole_email():
    assert remove(join(mark(QUESTIONS[0]), NEW)) == join(f"> {REMOVED}", NEW)
    assert remove(join("She wrote this.", HERS, NEW)) == join("She wrote this.", REMOVED, NEW)


@pytest.mark.parametrize(
    "text",
    [
        join("Hello,", NEW, f"Thanks\n--\nBeat\n{FIRM}"),
        join(NEW, "On 3 May 2027 at 10:00, Beat <beat@client.example> wrote:", mark(join("Hello,", FIRM))),
        join(NEW, "On 3 May 2027 at 10:00, Anna Rossi <rossi@other.example> wrote:", mark("Hello,\nMine.")),
        join("> Thanks", NEW),
        f"Ask joanna@client.example, d'{ADDRESS}, a&{ADDRESS} or {ADDRESS}.au",
    ],
)
def test_what_others_wrote_stays_even_if_it_is_similar(text):
    assert remove(text) == text


@pytest.mark.parametrize(
    "written", [ADDRESS.upper(), f'"Anna Rossi" <{ADDRESS}>', f"Anna Rossi [mailto:{ADDRESS}]"]
)
def test_an_address_goes_with_the_name_before_it(written):
    assert remove(f"Copy to {written}.") == f"Copy to {REMOVED}."


def test_a_name_is_found_in_any_order_and_spelling_but_not_inside_a_word():
    text = "MUELLER, Anna and Joanna de Vries met Annas boss. Anna de Müller. Anna came."
    found = [text[start:end] for start, end in find_name(text, "Anna de Müller")]
    assert found == ["MUELLER, Anna", "Annas", "Anna de Müller", "Anna"]
