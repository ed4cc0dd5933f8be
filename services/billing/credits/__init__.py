"""Credits: the ledger, balances, limits, holds, claims and write-offs."""
