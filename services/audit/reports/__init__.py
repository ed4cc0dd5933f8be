"""The report on uptime, credits and support, by month and by customer."""
