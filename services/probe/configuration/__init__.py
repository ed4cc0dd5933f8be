"""What an agent is to probe: its file, and the targets that staff have added in the console."""
