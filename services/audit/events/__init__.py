"""Lists the inputs and results that concern an account, a subscription, a target or a ticket."""
