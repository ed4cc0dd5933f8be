"""Error budgets: how much downtime each promise still allows, and what more would cost."""
