"""Tickets from the vendor's own help desk. Each folder translates one desk into `DeskTicket`."""
