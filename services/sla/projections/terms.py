"""Which version of the terms of service applies on which date: the rule that all services share."""

from shared.terms.versions import TermsRejected, TermsVersion, TermsVersions, publish_terms

__all__ = ["TermsRejected", "TermsVersion", "TermsVersions", "publish_terms"]
