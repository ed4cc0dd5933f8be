"""Credits: the ledger, balances, limits, holds, claims, write-offs and settlements."""
