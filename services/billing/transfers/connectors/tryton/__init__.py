"""Tryton: a credit becomes a negative line on the customer's next draft invoice.

Account ids are Tryton's party codes. The line gets the revenue account and the taxes with which the
subscription was charged, and the date of the service, so that Tryton applies the VAT rate of that time.
Tryton does not put such lines on new invoices by itself, so billing looks for new drafts in each round. If an
invoice is posted before billing has seen its draft, the credit becomes a draft credit note instead.
"""
