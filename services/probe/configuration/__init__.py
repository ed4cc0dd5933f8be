"""An agent's configuration: its file, and the targets that staff have added in the console."""
