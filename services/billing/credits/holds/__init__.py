"""Credits that a person must review before they are paid, whatever their amount."""
