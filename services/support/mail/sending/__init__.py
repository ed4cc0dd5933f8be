"""The outbox: queues emails, sends them to the relay, records their bounces and compresses sent emails."""
