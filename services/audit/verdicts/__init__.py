"""Says why each month, outage and ticket of a customer has earned a credit, or why not."""
