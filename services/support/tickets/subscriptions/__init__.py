"""Terms, subscriptions, plans and quotas, as other services publish them."""
