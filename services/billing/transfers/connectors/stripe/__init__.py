"""Stripe: a credit becomes a negative invoice item, which Stripe puts on the customer's next invoice.

Account ids are Stripe's customer ids (`cus_...`), and subscription ids are Stripe's too (`sub_...`). If a
credit exceeds the invoice, Stripe carries the rest over to the next invoice as the customer's balance.
"""
