"""Typesets the files in `templates/` as PDFs with Typst. Memory use does not grow with the number of
documents."""

from __future__ import annotations

import ctypes
from base64 import b64decode
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

from garant.client.support.profile import Brand
from services.billing.invoices.documents.pdf_objects import uncompress_streams
from shared.profile.colours import readable_shade

if TYPE_CHECKING:
    import typst

_FOLDER = Path(__file__).parent
_CACHE_AGE = 10
"""The number of compilations for which Typst keeps a result in its cache."""
_malloc_trim = getattr(ctypes.CDLL(None), "malloc_trim", None)

# Typeset one document at a time: each needs megabytes, and a compiler is not thread-safe. Always use the same
# thread, because malloc keeps freed memory for the thread that used it.
_typesetter = ThreadPoolExecutor(1, thread_name_prefix="typst")


class TypesettingFailed(Exception):
    """Typst could not typeset the document. The exception's message has the reason."""


def typeset_invoice(inputs: dict[str, str], brand: Brand | None = None) -> bytes:
    """Typesets the invoice template as PDF/A-3, passing `inputs` as Typst's `sys.inputs`. Only one document
    is typeset at a time, so the call may wait for other threads. Raises TypesettingFailed."""
    return typeset("invoice.typ", inputs, brand)


def typeset(template: str, inputs: dict[str, str], brand: Brand | None = None) -> bytes:
    """Typesets any file in `templates/` as PDF/A-3, in the same way as `typeset_invoice`."""
    if brand and brand.colour:
        inputs = inputs | {"colour": readable_shade(brand.colour)}
    if brand and brand.png:  # inputs are text, and Typst reads no base64
        inputs = inputs | {"logo": str(list(b64decode(brand.png)))}
    return _typesetter.submit(_typeset, template, inputs).result()


def _typeset(template: str, inputs: dict[str, str]) -> bytes:
    try:
        return _compile(template, inputs, all_fonts=False)
    except TypesettingFailed:  # Typst's own fonts have letters that ours lack, and take megabytes
        return _compile(template, inputs, all_fonts=True)


def _compile(template: str, inputs: dict[str, str], all_fonts: bool) -> bytes:
    import typst  # loaded with the first PDF

    try:
        pdf = _compiler(template, all_fonts).compile(sys_inputs=inputs, pdf_standards="a-3b")
    except typst.TypstError as error:
        raise TypesettingFailed(str(error)) from None
    finally:
        _empty_cache(_compiler(None, all_fonts))
        if _malloc_trim is not None:
            _malloc_trim(0)  # glibc would keep the megabytes of the layout
    assert isinstance(pdf, bytes)  # noqa: S101
    return uncompress_streams(pdf)


@cache
def _compiler(template: str | None, all_fonts: bool) -> typst.Compiler:
    """Returns the cached Typst compiler for `template`. If `template` is None, returns the compiler with
    which `_empty_cache` compiles blank pages."""
    import typst

    if template is None:
        return typst.Compiler(root=_FOLDER, font_paths=_fonts(all_fonts))
    return typst.Compiler(_FOLDER / "templates" / template, root=_FOLDER, font_paths=_fonts(all_fonts))


@cache
def _fonts(all_fonts: bool) -> typst.Fonts:
    import typst

    ours = _FOLDER / "fonts"
    return typst.Fonts(include_system_fonts=False, include_embedded_fonts=all_fonts, font_paths=[ours])


def _empty_cache(blank: typst.Compiler) -> None:
    """Evicts the last documents from Typst's cache by compiling blank pages.

    The cache keeps the layouts of the last ten documents, which for long documents exceeds billing's memory
    limit. Typst's Python package has no call that clears the cache. The `blank` compiler must be reused,
    because each new compiler uses up one of the 65,535 file ids that Typst has for a process.
    """
    for _ in range(_CACHE_AGE + 1):
        blank.compile(b"", format="svg")
