"""Sets `templates/invoice.typ` with Typst, in memory that does not grow with the number of documents."""

from __future__ import annotations

import ctypes
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import typst

_FOLDER = Path(__file__).parent
_CACHE_AGE = 10
"""For so many compilations Typst keeps what it has computed."""
_LONG_PDF_BYTES = 100_000
"""A few pages, whose layout takes megabytes."""

# One document at a time, however many are asked for: each needs megabytes, and a compiler is not for two
# threads. Always on the same thread, because malloc keeps freed memory for the thread that used it.
_typesetter = ThreadPoolExecutor(1, thread_name_prefix="typst")


class TypesettingFailed(Exception):
    """Typst cannot set the document; the message says why."""


def typeset_invoice(inputs: dict[str, str]) -> bytes:
    """The template as PDF/A-3, with `inputs` as its `sys.inputs`. Waits for the documents of other threads.
    Raises TypesettingFailed."""
    return _typesetter.submit(_typeset, inputs).result()


def _typeset(inputs: dict[str, str]) -> bytes:
    import typst  # loaded with the first PDF

    invoice, blank = _compilers()
    try:
        pdf = invoice.compile(sys_inputs=inputs, pdf_standards="a-3b")
    except typst.TypstError as error:
        raise TypesettingFailed(str(error)) from None
    finally:
        _empty_cache(blank)
    assert isinstance(pdf, bytes)  # noqa: S101
    if len(pdf) > _LONG_PDF_BYTES and (trim := getattr(ctypes.CDLL(None), "malloc_trim", None)):
        trim(0)  # glibc would not give them back by itself
    return pdf


@cache
def _compilers() -> tuple[typst.Compiler, typst.Compiler]:
    """One for invoices, and one for blank pages. Typst's own fonts have letters that ours lack."""
    import typst

    fonts = typst.Fonts(include_system_fonts=False, font_paths=[_FOLDER / "fonts"])
    invoice = typst.Compiler(_FOLDER / "templates" / "invoice.typ", root=_FOLDER, font_paths=fonts)
    return invoice, typst.Compiler(root=_FOLDER, font_paths=fonts)


def _empty_cache(blank: typst.Compiler) -> None:
    """Typst's cache would hold the last ten documents, laid out: with long ones, more than billing may use.
    Its Python package has no call that empties it, so blank pages push them out. They need a compiler that is
    kept: each new one for bytes uses up one of the 65,535 file ids that Typst has for a process."""
    for _ in range(_CACHE_AGE + 1):
        blank.compile(b"", format="svg")
