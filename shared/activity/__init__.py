"""The activity log: who changed what, through an API or by publishing to Kafka."""
