"""Adds XMP metadata to a PDF that declares its attachment to be a Factur-X invoice. Typst has no setting for
this metadata."""

from __future__ import annotations

import re

from services.billing.invoices.documents.pdf_objects import UNKNOWN_STRUCTURE, find_objects, replace_bytes

_NAMESPACE = "urn:factur-x:pdfa:CrossIndustryDocument:invoice:1p0#"
_PROPERTIES = {
    "DocumentFileName": ("factur-x.xml", "Name of the attached XML file"),
    "DocumentType": ("INVOICE", "Kind of document"),
    "Version": ("1.0", "Version of the XML schema"),
    "ConformanceLevel": ("EN 16931", "Profile of the XML"),
}
"""The XMP properties that Factur-X requires, each with its value and its description."""

_VALUES = "".join(f"<fx:{name}>{value}</fx:{name}>" for name, (value, _) in _PROPERTIES.items())
_DESCRIPTION = f'<rdf:Description rdf:about="" xmlns:fx="{_NAMESPACE}">{_VALUES}</rdf:Description>'
_DEFINITIONS = "".join(
    f'<rdf:li rdf:parseType="Resource"><pdfaProperty:name>{name}</pdfaProperty:name>'
    "<pdfaProperty:valueType>Text</pdfaProperty:valueType>"
    "<pdfaProperty:category>external</pdfaProperty:category>"
    f"<pdfaProperty:description>{description}</pdfaProperty:description></rdf:li>"
    for name, (_, description) in _PROPERTIES.items()
)
_SCHEMA = (
    '<rdf:li rdf:parseType="Resource"><pdfaSchema:schema>Factur-X PDFA Extension Schema</pdfaSchema:schema>'
    f"<pdfaSchema:namespaceURI>{_NAMESPACE}</pdfaSchema:namespaceURI>"
    "<pdfaSchema:prefix>fx</pdfaSchema:prefix>"
    f"<pdfaSchema:property><rdf:Seq>{_DEFINITIONS}</rdf:Seq></pdfaSchema:property></rdf:li>"
)
"""The XMP extension schema that defines the Factur-X properties. PDF/A allows a custom property only if the
file defines it in such a schema."""

_CATALOG = re.compile(rb"\d+ 0 obj\s*<</Type/Catalog")
_METADATA = re.compile(
    rb"\d+ 0 obj\s*<</Length (?P<length>\d+)(?P<rest>/Type/Metadata/Subtype/XML>>\s*stream\n)"
)


def declare_factur_x(pdf: bytes) -> bytes:
    """Returns Typst's `pdf` with the Factur-X metadata added, and set to open with the viewer's attachments
    panel showing. Raises ValueError if the file has an unexpected structure, which can happen with another
    version of Typst."""
    head = _find_object(pdf, _METADATA)
    end = head.end() + int(head["length"])
    xmp = _insert(pdf[head.end() : end], _DESCRIPTION, before=b"</rdf:RDF>")
    xmp = _insert(xmp, _SCHEMA, before=b"</rdf:Bag></pdfaExtension:schemas>")
    pdf = replace_bytes(pdf, head.start("length"), end, b"%d%b%b" % (len(xmp), head["rest"], xmp))
    place = _find_object(pdf, _CATALOG).end()
    return replace_bytes(pdf, place, place, b"/PageMode/UseAttachments")


def _insert(xmp: bytes, text: str, before: bytes) -> bytes:
    front, found, rest = xmp.rpartition(before)
    if not found:
        raise ValueError(UNKNOWN_STRUCTURE)
    return front + text.encode() + found + rest


def _find_object(pdf: bytes, beginning: re.Pattern[bytes]) -> re.Match[bytes]:
    if found := find_objects(pdf, beginning):
        return found[0]
    raise ValueError(UNKNOWN_STRUCTURE)
