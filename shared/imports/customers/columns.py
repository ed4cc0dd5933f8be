"""The columns of a customer import, and the words that people write for them in our four languages."""

from __future__ import annotations

from typing import Literal

from garant.client.billing.customers import CUSTOMER_FIELDS


def _words(text: str) -> tuple[str, ...]:
    """Splits a comma-separated list of headers. A French header like "n° client" also yields "no client"."""
    words = text.split(", ")
    return (*words, *(f"no{word[2:]}" for word in words if word.startswith("n° ")))


COLUMNS = {
    "subscription": _words(
        "subscription ID, subscription number, subscription no, contract ID, contract number, contract no, "
        "Abonummer, Abo-Nr, Abo-ID, Abonnementnummer, Vertragsnummer, Vertrags-Nr, numéro d’abonnement, "
        "n° d’abonnement, numéro de contrat, n° de contrat, numero abbonamento, numero di abbonamento, "
        "numero contratto, numero di contratto, contract, Abonnement, Abo, Vertrag, contrat, abbonamento, "
        "contratto"
    ),
    "account": _words(
        "account ID, customer ID, customer number, customer no, client ID, Kundennummer, Kunden-Nr, "
        "Kunden-ID, Kundenkonto, numéro de client, numéro client, n° de client, n° client, numero cliente, "
        "codice cliente, Konto, compte, conto, customer, Kunde, client, cliente"
    ),
    "price": _words(
        "net price, fee, Preis, Nettopreis, Gebühr, prix, prix HT, prezzo, amount, Betrag, montant, importo"
    ),
    "currency": _words("Währung, devise, monnaie, valuta"),
    "term": _words(
        "billing period, billing cycle, billing interval, Abrechnungsperiode, Abrechnungszeitraum, "
        "Zahlungsintervall, période de facturation, périodicité, periodo di fatturazione, periodicità, "
        "billing frequency, payment frequency, billing term, Abrechnungsintervall, Abrechnungszyklus, "
        "Zahlungsrhythmus, fréquence de facturation, frequenza di fatturazione, "
        "interval, Intervall, Abrechnung, period, Periode, periodo, Laufzeit, durée, durata"
    ),
    "starts_on": _words(
        "start date, start, starts, Startdatum, Vertragsbeginn, Beginn, date de début, début, "
        "data di inizio, data inizio, inizio"
    ),
    "ends_on": _words(
        "end date, end, ends, Enddatum, Vertragsende, Ende, date de fin, fin, data di fine, data fine, fine"
    ),
    "deployment": _words("Betriebsart, Bereitstellung, Betrieb, déploiement, hébergement, installazione"),
    "targets": _words(
        "target, Ziele, Ziel, cibles, cible, obiettivi, obiettivo, servers, server, serveurs, serveur"
    ),
    "language": _words("Sprache, langue, lingua"),
    "invoice_from": _words(
        "bill from, verrechnen ab, Rechnung ab, fakturieren ab, abrechnen ab, facturer dès, "
        "facturer à partir du, fatturare dal, fattura dal"
    ),
    "name": _words(
        "company, company name, Firma, Firmenname, raison sociale, société, entreprise, ragione sociale, "
        "azienda, ditta, customer name, Kundenname, nom, nome"
    ),
    "street": _words("Strasse, rue, via, street address, address, Adresse, indirizzo"),
    "building_number": _words(
        "house number, street number, Hausnummer, Haus-Nr, numéro de rue, numero civico, civico"
    ),
    "postal_code": _words(
        "postcode, ZIP, ZIP code, PLZ, Postleitzahl, code postal, NPA, CAP, codice postale"
    ),
    "town": _words("city, Ort, Stadt, ville, localité, lieu, città, località, luogo"),
    "state": _words(
        "province, state/province, state or province, address state, county, Bundesland, Bundesstaat, "
        "Kanton, Provinz, canton, provincia, cantone"
    ),
    "country": _words("country code, Land, pays, paese, nazione"),
    "vat_number": _words(
        "VAT no, VAT ID, UID, MWST-Nummer, MWST-Nr, USt-IdNr, numéro de TVA, numéro TVA, n° TVA, "
        "partita IVA, numero IVA"
    ),
    "reference": _words("order number, PO number, Referenz, Bestellnummer, riferimento"),
    "email": _words(
        "billing email, invoice email, Rechnungs-E-Mail, e-mail de facturation, e-mail di fatturazione, "
        "email address, E-Mail-Adresse, adresse e-mail, indirizzo e-mail, courriel, mail"
    ),
    "contacts": _words("contact, Kontakte, Kontakt, contatti, contatto, support contacts, contact email"),
}
"""The alternative headers of each column. If a file has two of them, the one listed first here is read."""

LENGTH_HEADERS = ("term", "Laufzeit", "durée", "durata")
"""Headers for the billing period that can also mean the length of a contract."""

PLAN_COLUMN = {
    "plan": _words(
        "SLA plan, SLA level, service level, service plan, support plan, plan name, tier, SLA-Stufe, "
        "Servicestufe, Tarifplan, Tarif, Paket, plan SLA, niveau de service, formule, forfait, offre, "
        "piano SLA, livello di servizio, piano tariffario, piano, pacchetto"
    )
}
"""The headers of the plan column. The column is read only if the terms have plans, because other vendors'
files use these headers for something else."""

DETAIL_COLUMNS = {
    "quantity": _words(
        "qty, seats, licences, licenses, Menge, Anzahl, Lizenzen, quantité, quantità, licenze"
    ),
    "interval_count": _words("billing interval count, plan interval count"),
    "status": _words("subscription status, contract status, Vertragsstatus, statut"),
    "ended_on": _words("ended at, beendet am, terminé le, terminato il"),
    "cancelled_on": _words("cancelled at, canceled at, canceled on, gekündigt am, résilié le, disdetto il"),
    "cancel_at_period_end": (),
    "period_start": _words("current period start, current term start"),
    "period_end": _words("current period end, current term end"),
    "trial_start": _words("Testbeginn, début de l’essai, inizio della prova"),
    "trial_end": _words("trial ends at, Testende, fin de l’essai, fine della prova"),
    "price_id": (),
    "contact_name": _words("contact person, Ansprechpartner, Ansprechperson, interlocuteur, referente"),
}
"""Columns that are not sent to billing, but help to derive a row's price, period, start, end and contact."""

FALLBACK_HEADERS = DETAIL_COLUMNS | {
    "subscription": ("ID",),
    "price": _words("Preis netto, Nettobetrag, prix net, prezzo netto, unit price, unit amount, Einzelpreis"),
    "starts_on": ("started at",),
    "ends_on": _words("ends at, cancel at"),
    "email": _words("customer email, Kunden-E-Mail, e-mail du client, e-mail del cliente"),
    "contacts": _words("E-Mail Ansprechpartner, Kontakt-E-Mail, e-mail du contact, e-mail del referente"),
}
"""Second-choice headers for each field. They count only if no header from `COLUMNS` matches the field."""

LOOSE_HEADERS = {
    "term": _words(
        "billing, billed, cycle, frequency, Zahlweise, Zahlungsweise, Turnus, facturation, fatturazione"
    ),
    "starts_on": _words(
        "contract start, customer since, client since, since, signed, signed on, Kunde seit, seit, "
        "client depuis, depuis, cliente dal"
    ),
    "price": _words("net amount, Betrag netto, Netto, montant HT, importo netto"),
    "email": _words("AP email, accounts payable email, accounts payable"),
    "reference": _words("PO, PO no, purchase order"),
    "street": _words("billing address, Anschrift, Strasse und Hausnummer, Strasse Nr"),
    "contacts": _words("main contact, primary contact, Hauptkontakt, contact principal, contatto principale"),
}
"""Vague headers from hand-typed lists, tried after `COLUMNS` and `FALLBACK_HEADERS`."""

WORDED_HEADERS = {
    "account": _words(
        "account no, account number, account ref, customer code, customer ref, client no, client number, "
        "client code, client ref, Debitorennummer, Debitoren-Nr, code client"
    ),
    "name": _words("client name, account name, business name, organisation, organization"),
    "price": _words("subscription fee, subscription price"),
    "term": _words("invoiced, invoicing, invoice frequency"),
    "starts_on": _words(
        "contract start date, subscription start, subscription start date, service start, go-live, "
        "go-live date, début du contrat, inizio contratto"
    ),
    "product": _words("product name, service, Produkt, Produktname, Dienst, produit, prodotto, servizio"),
    "targets": _words("products, services, components, Produkte, Dienste, produits, prodotti, servizi"),
    "plan": _words("SLA, SLA tier, SLA type"),
    "email": _words("emails, email addresses, accounts email, finance email"),
    "contacts": (),
    "contact_name": (),
}
"""Extra headers for `header_words.py`, which guesses only the fields listed here."""

PRICE_COLUMNS = ("price", "monthly_price", "yearly_price")
"""The price of a billing period, and the amounts from which it can be calculated."""

FIELDS = (
    *dict.fromkeys(("subscription", "account", *PRICE_COLUMNS, *COLUMNS)),
    "product",
    *PLAN_COLUMN,
    *DETAIL_COLUMNS,
)
"""All fields that a file's column can be mapped to."""

CHOICE_COLUMNS = ("plan", "term", "deployment", "targets", "status")
"""The columns whose cell values the user can map to other values."""

Confirmation = Literal["new-customers", "new-subscriptions", "quota", "no-targets"]
"""The questions of an import that a person can answer with "yes, that is right"."""

INVOICED_COLUMNS = (*PRICE_COLUMNS, "currency", "term", "starts_on", "ends_on", "invoice_from")
"""The columns that decide what a customer pays. A file may have two headers for one of them, such as "Price"
and "Amount". If a row's two cells then disagree, the row is refused: a warning would not be enough."""

DATE_COLUMNS = (
    *("starts_on", "ends_on", "invoice_from", "ended_on", "cancelled_on"),
    *("period_start", "period_end", "trial_start", "trial_end"),
)

ADDRESS_COLUMNS = tuple(name for name in CUSTOMER_FIELDS if name != "language")
"""The columns with an account's billing details. The language is left out: it belongs to the subscription."""

TERMS = {
    "year": _words(
        "yearly, annual, annually, per year, 1 year, 12 months, p.a., Jahr, jährlich, pro Jahr, 1 Jahr, "
        "12 Monate, an, année, annuel, annuelle, annuellement, par an, 1 an, 12 mois, anno, annuale, annuo, "
        "1 anno, 12 mesi"
    ),
    "half-year": _words(
        "half-yearly, semi-annual, semi-annually, 6 months, every 6 months, Halbjahr, halbjährlich, "
        "pro Halbjahr, 6 Monate, semestre, semestriel, semestrielle, semestriellement, par semestre, 6 mois, "
        "semestrale, semestralmente, 6 mesi"
    ),
    "quarter": _words(
        "quarterly, per quarter, 3 months, every 3 months, Quartal, quartalsweise, Vierteljahr, "
        "vierteljährlich, pro Quartal, 3 Monate, trimestre, trimestriel, trimestrielle, trimestriellement, "
        "par trimestre, 3 mois, trimestrale, trimestralmente, 3 mesi"
    ),
    "month": _words(
        "monthly, per month, 1 month, Monat, monatlich, pro Monat, 1 Monat, mois, mensuel, mensuelle, "
        "mensuellement, par mois, 1 mois, mese, mensile, 1 mese"
    ),
}
STATUSES = {
    "active": _words("live, future, past due, unpaid, aktiv, laufend, actif, en cours, attivo, attiva"),
    "trial": _words("trialing, in trial, Testphase, essai, prova"),
    "cancelled": _words(
        "canceled, ended, expired, terminated, churned, inactive, non renewing, gekündigt, beendet, inaktiv, "
        "abgelaufen, résilié, annulé, terminé, inactif, disdetto, annullato, cessato, scaduto, inattivo"
    ),
    "not started": _words("incomplete, incomplete expired, paused, draft, Entwurf, brouillon, bozza"),
}
YES_OR_NO = {
    "yes": _words("true, 1, y, x, ja, wahr, oui, vrai, sì, vero"),
    "no": _words("false, 0, n, nein, falsch, non, faux, falso"),
}
DEPLOYMENTS = {
    "cloud": _words("SaaS, hosted, gehostet, hébergé"),
    "on-premises": _words("on-premise, on-prem, self-hosted, vor Ort, lokal, sur site, in sede, locale"),
}
