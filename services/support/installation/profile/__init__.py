"""The vendor's profile: what an administrator sets on the Settings screen."""
