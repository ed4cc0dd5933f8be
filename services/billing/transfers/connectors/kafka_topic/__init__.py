"""The connector for any billing system that reads Kafka. It publishes credits on billing.deductions."""
