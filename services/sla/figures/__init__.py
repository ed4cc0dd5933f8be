"""Figures that are computed on request and not published as events: open periods, customers, whole years."""
