"""Emails that quote each other."""

import textwrap

BANNER = "ATTENTION : expéditeur externe. Ne cliquez sur aucun lien si vous ne connaissez pas l'expéditeur."


def mark(text):
    return "\n".join(f"> {line}".rstrip() for line in text.split("\n"))


def wrap(text, width):
    return "\n".join(textwrap.fill(line, width, break_long_words=False) for line in text.split("\n"))


def join(*paragraphs):
    return "\n\n".join(paragraphs)
