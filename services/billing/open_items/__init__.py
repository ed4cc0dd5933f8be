"""The amounts that staff must settle by hand, and the records that they have done so."""
