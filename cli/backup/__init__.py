"""`garant backup` and `garant restore`. A backup is the Kafka archive plus dumps of databases and files."""
