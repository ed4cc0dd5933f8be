"""What several services derive from customers' figures: gaps in the monitoring, and the report as CSV."""
