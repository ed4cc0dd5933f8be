"""What billing's periodic work stands on."""
