"""The frame around the screens for staff: their requests, the menu and the command palette."""
