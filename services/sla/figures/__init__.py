"""Figures that no event has yet: those of open periods, of one customer, of a whole year."""
