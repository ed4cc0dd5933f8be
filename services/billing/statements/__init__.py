"""Monthly statements, and the emails that send statements and credit changes to customers."""
