"""The quantities that the SLA's rules use: downtime, maintenance, periods, support hours and fees."""
