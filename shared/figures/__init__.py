"""What several services derive from customers' figures: monitoring gaps, list rows and the report as CSV."""
