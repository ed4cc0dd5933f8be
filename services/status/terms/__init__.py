"""The terms of service: publishing them, and what the SLA page shows of them."""
