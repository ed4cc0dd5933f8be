"""A producer for tests whose records must arrive in the order in which they are sent."""

from kafka import KafkaProducer


def ordered_producer(bootstrap, retries=300):
    """A new topic may refuse a batch, and with several in flight the next would overtake its retry."""
    return KafkaProducer(
        bootstrap_servers=bootstrap, retries=retries, max_in_flight_requests_per_connection=1
    )
