"""Forwards a PDF from the billing service to the browser."""

from __future__ import annotations

from fastapi.responses import Response

from garant import client as api_client

_POLICY = "default-src 'none'; style-src 'unsafe-inline'; object-src 'self'; frame-ancestors 'none'"
"""The Content-Security-Policy for PDFs, which allows what Chrome's PDF viewer needs."""


def pass_on_pdf(pdf: api_client.Response) -> Response:
    headers = {"Content-Disposition": pdf.headers["Content-Disposition"], "Content-Security-Policy": _POLICY}
    return Response(pdf.body, media_type="application/pdf", headers=headers)
