"""The connector for any other billing system. It posts credits to a webhook, signed as Standard Webhooks.

Each call states the current amount to deduct under a reference. A call may arrive twice, with the same
`webhook-id`. A new call after a correction has a new id, even if the amount is the same. Once it has issued
the invoice, the system reports the invoice's number to `POST /subscriptions/SUBSCRIPTION/settlements`.
"""
