"""The terms of service: their model, versions, rules, wording and drafts."""
