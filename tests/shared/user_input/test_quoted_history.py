"""An email's quotes of earlier emails are folded, and none of its new text is."""

import random
import textwrap
from urllib.parse import quote

import pytest

from shared.user_input.quoted_history import QuotedHistory, read_new_text, read_own_words
from tests.shared.kit.quoted_emails import BANNER, join, mark, wrap

LINK = "https://aide.vendor.example/export?page=3"
REQUEST = "Bonjour,\n\nL'export des factures s'arrête à la page 3 depuis ce matin.\n\nMerci\nAnna"
QUESTIONS = ["Avez-vous redémarré le serveur d'export ?", "Combien de factures contient l'export ?"]
FOOTER = "--\nSupport Vendor, ticket T-000001\nRépondez à cet e-mail pour compléter votre demande."
ADVICE = f"Nous avons augmenté le délai de l'export à 120 secondes, comme le décrit la page {LINK} du manuel."
ATTRIBUTION = "Le 3 janvier 2027 à 10:12, Anna a écrit :"
NEW = "Cela fonctionne de nouveau."
OUTLOOK = (
    "________________________________\nDe\xa0: Support <support@vendor.example>\n"
    "Envoyé\xa0: dimanche 3 janvier 2027 10:30\nÀ\xa0: Anna <anna@client.example>\n"
    "Cc\xa0: Ugo <ugo@client.example>\nObjet\xa0: RE: Export"
)
GMAIL = "Le dim. 3 janv. 2027 à 10:30, Support <\nsupport@vendor.example> a écrit :"
HEADINGS = [
    OUTLOOK,
    OUTLOOK.replace("\n", "\n\n"),
    OUTLOOK.replace("Cc\xa0: ", "Cc\xa0: Eva <eva@client.example>;\n"),
    GMAIL,
    "Le 03/01/2027 à 10:30, Support a écrit\xa0:",
    "-----Ursprüngliche Nachricht-----\nVon: Support\nGesendet: 3.1.2027 10:30\nAn: Anna\nBetreff: Export",
    "Am 03.01.2027 um 10:30 schrieb Support <support@vendor.example>:",
    "Support <support@vendor.example> schrieb am So., 3. Jan. 2027, 10:30:",
    "Da: Support\nInviato: domenica 3 gennaio 2027 10:30\nA: Anna\nOggetto: R: Export",
    "Il giorno dom 3 gen 2027 alle ore 10:30 Support ha scritto:",
    "*From:* Support\n*Sent:* Sunday, January 3, 2027 10:30 AM\n*To:* Anna\n*Subject:* RE: Export",
    "On Jan 3, 2027, at 10:30, Support <support@vendor.example> wrote:",
]


REPLY = join("Bonjour Anna,", ADVICE, *QUESTIONS, "Merci\nEve", FOOTER, f"{ATTRIBUTION}\n{mark(REQUEST)}")
EARLIER = [REQUEST, "Oui", REPLY]


def fold(text, earlier=EARLIER):
    return QuotedHistory(earlier).fold(text)


@pytest.mark.parametrize("heading", HEADINGS)
@pytest.mark.parametrize("form", [str, mark])
def test_a_quote_is_folded_with_its_heading(heading, form):
    quoted = join(heading, form(REPLY))
    assert fold(join(NEW, quoted)) == [(NEW, False), (quoted, True)]


def test_a_heading_may_be_marked_too_as_in_apple_mail():
    quoted = mark(join("Le 3 janv. 2027 à 10:30, Support <support@vendor.example> a écrit :", REPLY))
    assert fold(join(NEW, quoted)) == [(NEW, False), (quoted, True)]


@pytest.mark.parametrize(
    ("written", "quoted"),
    [
        ("'", "’"),
        (" ?", "\u202f?"),
        ("\n", "\r\n"),
        ("120 secondes", "*120\xa0secondes*"),
        ("Eve", "Eve<mailto:eve@vendor.example>\n\n[cid:image001.png@01DC]"),
        (LINK, f"{LINK}<https://eur01.safelinks.protection.outlook.com/?url=x&da\nta=05>"),
        (LINK, f"https://eur01.safelinks.protection.outlook.com/?url={quote(LINK, safe='')}&data=05%7C"),
        (
            LINK,
            "https://urldefense.proofpoint.com/v2/url?u=https-3A__aide.vendor.example_export-3Fpage-3D3&d=D",
        ),
        (LINK, f"https://urldefense.com/v3/__{LINK}__;!!Ab1$"),
    ],
)
def test_what_programs_change_in_a_quote_does_not_unfold_it(written, quoted):
    assert read_new_text(join(NEW, OUTLOOK, REPLY.replace(written, quoted)), EARLIER) == NEW


def test_a_banner_is_shown_once_and_unfolds_nothing_else():
    history = QuotedHistory(EARLIER)
    first = history.fold(join(NEW, OUTLOOK, BANNER, REPLY))
    assert first == [(NEW, False), (OUTLOOK, True), (BANNER, False), (REPLY, True)]
    history.remember(reply := join("Bonjour Anna,", "Pouvons-nous fermer ce ticket ?", FOOTER))
    assert history.fold(join("Oui", OUTLOOK, BANNER, reply)) == [
        ("Oui", False),
        (join(OUTLOOK, BANNER, reply), True),
    ]


@pytest.mark.parametrize("answer", ["Oui", "Merci", "120", "?", "👍", "Anna : oui", REQUEST.split("\n")[2]])
@pytest.mark.parametrize("form", [str, mark])
def test_an_answer_is_shown_wherever_it_stands(answer, form):
    question = QUESTIONS[0]
    between = read_new_text(
        join(NEW, OUTLOOK, form(REPLY.replace(question, f"{question}\n{answer}"))), EARLIER
    )
    assert between.rstrip(">\n") == join(NEW, form(f"{question}\n{answer}"))
    inside = read_new_text(join(NEW, OUTLOOK, form(REPLY.replace(question, f"{question} {answer}"))), EARLIER)
    assert inside.rstrip(">\n") == join(NEW, form(f"{question} {answer}"))
    assert read_new_text(join(answer, OUTLOOK, form(REPLY)), EARLIER) == answer
    assert read_new_text(join(NEW, OUTLOOK, form(REPLY), answer), EARLIER) == join(NEW, answer)


@pytest.mark.parametrize(
    ("written", "changed"),
    [("120", "12"), ("120", "-120"), ("120", "1.20"), ("page=3", "page=4"), (" du manuel.", "")],
)
def test_a_changed_line_is_shown(written, changed):
    shown = read_new_text(join(NEW, OUTLOOK, REPLY.replace(written, changed)), EARLIER)
    assert ADVICE.replace(written, changed) in shown
    assert FOOTER not in shown


def test_a_changed_figure_in_a_log_is_shown_although_another_line_has_it():
    log = "\n".join(f"10:0{n} GET /export status {500 if n == 1 else 200}" for n in range(10))
    again = log.replace("10:06 GET /export status 200", "10:06 GET /export status 500")
    assert read_new_text(join(NEW, mark(again)), [log]) == join(NEW, "> 10:06 GET /export status 500")


@pytest.mark.parametrize(
    "text",
    [
        "",
        REQUEST,
        join("Je répète :", REQUEST),
        join("Comme je vous l'ai écrit le 3 janvier 2027 à 10:12 :", REQUEST),
        join(NEW, "Serveur : web-2\nDate : 4 janvier 2027\nObjet : export", REQUEST),
        join(NEW, "Le serveur 2 est encore en panne, et Paul a écrit :", REQUEST),
        join(NEW, "On ne peut plus exporter depuis 10:12, et Paul a écrit :", REQUEST),
        join(GMAIL, mark(REPLY)),
        join(ATTRIBUTION, mark(QUESTIONS[0]), "Oui", mark(QUESTIONS[1]), "120"),
        join(NEW, OUTLOOK, "Bonjour,", "Le pare-feu bloque le port 443.", "Merci"),
        join(NEW, mark(join(OUTLOOK, "Le pare-feu bloque le port 443."))),
    ],
)
def test_repeated_sentences_short_quotes_forwards_and_mere_quotes_stay_whole(text):
    assert fold(text) == [(text, False)]


def test_a_forwarded_email_keeps_its_sender_above_a_known_banner():
    forward = join("Voici leur réponse.", OUTLOOK, BANNER, "Le pare-feu bloque le port 443.")
    assert read_new_text(forward, [*EARLIER, join(NEW, OUTLOOK, BANNER, REPLY)]) == forward


@pytest.mark.parametrize(
    "above", ["Le 2e serveur est en panne", "Date : 4 janvier\n", "<https://client.example/1>"]
)
@pytest.mark.parametrize("heading", [ATTRIBUTION, OUTLOOK.partition("\n")[2]])
def test_the_line_above_a_heading_is_not_part_of_it(above, heading):
    assert read_new_text(f"{NEW}\n{above}\n{heading}\n{mark(REPLY)}", EARLIER) == f"{NEW}\n{above}".strip()


@pytest.mark.parametrize("seed", range(20))
def test_each_email_of_a_long_thread_shows_only_what_it_adds(seed):
    chance, history, last = random.Random(seed), QuotedHistory(), ""
    words = [
        "export",
        "serveur",
        "page",
        "l'erreur",
        "depuis",
        "lundi",
        "502",
        "est",
        "lent",
        "très",
        "merci",
    ]
    for _ in range(8):
        new = join("Bonjour,", " ".join(chance.choices(words, k=chance.randint(20, 60))) + ".", "Merci")
        new = wrap(new, chance.choice([60, 72, 1_000]))
        text = join(new, chance.choice(HEADINGS), chance.choice([str, mark])(last)) if last else new
        passages = history.fold(text)
        assert [one.text for one in passages if not one.is_folded] == [new]
        assert join(*(one.text for one in passages)) == text
        last = text


@pytest.mark.parametrize("seed", range(20))
def test_a_new_word_is_shown_in_any_line_of_a_quote_that_is_wrapped_anew(seed):
    chance = random.Random(seed)
    lines = wrap(REPLY.partition(ATTRIBUTION)[0], chance.randint(30, 76)).split("\n")
    assert read_new_text(join(NEW, GMAIL, mark("\n".join(lines))), EARLIER) == NEW
    lines[chance.randrange(len(lines))] += " jamais"
    assert "jamais" in read_new_text(join(NEW, GMAIL, mark("\n".join(lines))), EARLIER)


def test_outlooks_placeholder_for_a_picture_is_shortened_to_its_name():
    assert read_new_text("Voici :\n[cid:image001.png@01DC7A2B.5F3E]", []) == "Voici :\n[image: image001.png]"


REQUESTS = "Please send us the log file of the server.\nWhich version do you run at the moment?"
FIELDS = "From: Support <support@vendor.example>\nSent: Monday 3 May 2027 10:00\nSubject: {}\n\n"


@pytest.mark.parametrize(
    ("news", "email"),
    [
        ("A: we run 4.2", FIELDS + "A: we run 4.2\n\n" + REQUESTS),
        ("--- URGENT: all is down ---", "--- URGENT: all is down ---\n" + FIELDS + REQUESTS),
        (
            "Le 4 mai à 10:00 le serveur est retombé",
            "Le 4 mai à 10:00 le serveur est retombé\nSupport <s@vendor.example> a écrit :\n> "
            + REQUESTS.replace("\n", "\n> "),
        ),
    ],
)
def test_a_line_of_the_sender_that_resembles_a_heading_is_shown(news, email):
    assert news in read_new_text("Hello\n\n" + email.format("Re: Export"), [REQUESTS])


def test_a_forwarded_email_with_a_known_text_shows_its_new_subject():
    first = "See below.\n\n" + FIELDS.format("db1 is down") + REQUESTS
    assert "db2 is down" in read_new_text("And this.\n\n" + FIELDS.format("db2 is down") + REQUESTS, [first])
    assert read_new_text("Again.\n\n" + FIELDS.format("Fwd: db1 is down") + REQUESTS, [first]) == "Again."


def test_our_letterhead_in_a_quote_is_folded_with_it():
    quoted = "".join(f"> {line}\n" for line in ("Léman Sàrl", "", *REQUESTS.split("\n")))
    text = f"Thanks.\n\nOn 3 May 2027 at 10:00, Support wrote:\n{quoted}"
    assert read_new_text(text, [REQUESTS], "Léman Sàrl") == "Thanks."


def test_each_inline_answer_keeps_its_question():
    opening = "Hello,\nThank you for the picture.\nWe would like to reproduce it.\nTwo questions:"
    first, second = REQUESTS.split("\n")
    sent = f"{opening}\n{REQUESTS}\n\n{opening.upper()}"
    text = "\n".join(f"> {line}".rstrip() for line in sent.split("\n"))
    text = text.replace(first, f"{first}\nAttached.").replace(second, f"{second}\n4.2")
    assert read_new_text(text, [sent]) == f"> {first}\nAttached.\n> {second}\n4.2"


@pytest.mark.parametrize("heading", HEADINGS)
def test_own_words_leave_out_a_quote_that_no_known_email_has(heading):
    marked = textwrap.indent(REQUEST, "> ", lambda _: True)
    assert read_own_words(f"{NEW}\n\n{heading}\n\n{REQUEST}") == NEW
    assert read_own_words(f"{NEW}\n\n{heading}\n{marked}\n\nBea") == f"{NEW}\n\nBea"


BANNERS = [
    BANNER,
    "[EXTERNAL]",
    "CAUTION: This email originated from outside the organisation.\nDo not open its attachments.",
    "External email\n\n________________________________",
]
SHORT = "Bonjour,\n\nEst-ce résolu ?\n\nEve"


@pytest.mark.parametrize("banner", BANNERS)
@pytest.mark.parametrize("form", [str, mark])
@pytest.mark.parametrize("known", ["Alors ?", SHORT])
def test_a_short_email_is_folded_below_a_banner_whether_or_not_the_banner_is_known(banner, form, known):
    for heading in HEADINGS:
        history = QuotedHistory([REQUEST])
        for quoted in (known, "Et maintenant ?"):
            history.remember(quoted)
            first, *_, last = history.fold(join(NEW, heading, form(join(banner, quoted))))
            assert (first.text[: len(NEW)], first.is_folded) == (NEW, False)
            assert (last.text.endswith(form(quoted)), last.is_folded) == (True, True)


def test_a_short_email_that_came_with_a_banner_is_folded_without_it():
    assert read_new_text(join(NEW, OUTLOOK, SHORT), [join(BANNER, SHORT)]) == NEW


def test_below_a_banner_an_older_email_is_folded_unless_it_may_be_equal_by_chance():
    assert "résolu" not in read_new_text(join(NEW, OUTLOOK, BANNER, SHORT), [SHORT, REQUEST])
    forward = join(NEW, OUTLOOK, BANNER, "Le port 443 est-il bloqué ?", "Oui")
    assert read_new_text(forward, EARLIER) == forward


@pytest.mark.parametrize("question", QUESTIONS)
def test_an_answer_that_equals_the_latest_email_is_shown_below_its_question(question):
    text = join(NEW, OUTLOOK, BANNER, question, "Oui")
    assert read_new_text(text, [*EARLIER, "Oui"]).endswith(join(question, "Oui"))


def test_a_short_email_is_folded_if_both_mail_servers_add_the_same_banner():
    text = join(BANNER, NEW, OUTLOOK, BANNER, SHORT)
    assert "résolu" not in read_new_text(text, [join(BANNER, REQUEST), SHORT])
