"""The framework of the staff screens: the request context, the menu and the command palette."""
