"""Passes on a PDF of billing's."""

from __future__ import annotations

from fastapi.responses import Response

from garant import client as api_client

_POLICY = "default-src 'none'; style-src 'unsafe-inline'; object-src 'self'; frame-ancestors 'none'"
"""What Chrome's viewer needs."""


def pass_on_pdf(pdf: api_client.Response) -> Response:
    headers = {"Content-Disposition": pdf.headers["Content-Disposition"], "Content-Security-Policy": _POLICY}
    return Response(pdf.body, media_type="application/pdf", headers=headers)
