"""What all of the status service's jobs run on: background tasks, and publishing events once."""
