"""The checks of `garant verify`. They cover each step from probe results to credits on invoices."""
