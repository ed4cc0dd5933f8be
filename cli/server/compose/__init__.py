"""The code that the containers of compose.yaml run, for a single-server installation."""
