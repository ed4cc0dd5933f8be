"""Stripe: a credit becomes a negative invoice item, which Stripe puts on the customer's next invoice.

Accounts have the ids of Stripe's customers (`cus_...`), and subscriptions those of its subscriptions
(`sub_...`). What an invoice has no room for, Stripe carries over to the next one as the customer's balance.
"""
