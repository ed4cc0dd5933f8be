"""Any other billing system that reads Kafka: what to deduct is published on the topic billing.deductions."""
