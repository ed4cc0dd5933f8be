"""The connector for any other billing system. It posts credits to a webhook, signed as Standard Webhooks.

Each call has a reference and the current amount to deduct for it. A call may arrive twice, with the same
`webhook-id`. A new call after a correction has a new id, even if the amount is the same. After issuing the
invoice, the other system reports the invoice's number to `POST /subscriptions/SUBSCRIPTION/settlements`.
"""
