"""Terms before they are published: as people write them, and what publishing them would change."""
