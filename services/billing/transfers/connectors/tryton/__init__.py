"""Tryton: a credit becomes a negative line on the customer's next draft invoice.

Accounts have the codes of Tryton's parties. The line gets the revenue account and the taxes with which the
subscription was charged, and the date of the service, so that Tryton applies the rate of VAT of that time.
Tryton's invoicing picks up no line that waits for it. So billing looks for new drafts in each round, and an
invoice that was posted before it saw the draft gets a credit note.
"""
