"""The terms in words, for customers: what the SLA page, emails, explanations and the editor say of them."""
