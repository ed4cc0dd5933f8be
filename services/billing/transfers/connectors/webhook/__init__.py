"""Any other billing system: credits are posted to its webhook, signed as Standard Webhooks are.

A call says what the system should deduct under a reference now. It may arrive twice, and then has the same
`webhook-id`; another call with the same amount, after a correction, has its own. Once the invoice is issued,
the system settles the credit with its number at `POST /subscriptions/SUBSCRIPTION/settlements`.
"""
