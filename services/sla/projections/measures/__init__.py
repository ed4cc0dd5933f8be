"""What the promises are measured in: downtime, maintenance, periods, support hours and fees."""
