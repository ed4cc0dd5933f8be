"""The rules for the promises that an SLA can make, with one module for each kind of promise."""
