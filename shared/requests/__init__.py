"""The bodies and queries that the services take, with their validation. Answers are in `garant.client`."""
