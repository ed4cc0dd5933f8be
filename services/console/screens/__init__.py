"""The console's screens, one in each module. The console discovers a screen by its module's `SCREEN`."""
