"""The responses of the billing and status services to a request to erase a person's email addresses."""

from __future__ import annotations

from garant.client.answer import Answer, Field


class ErasedAddresses(Answer):
    records: int = Field(description="The number of records from which an address was erased")
    kept: dict[str, int] = Field(description="For each table, the number of rows that still name an address")
    left_on_disk: bool = Field(
        description="Whether erased data may remain in the database's file. If true, repeat the request"
    )


class ErasedBillingAddresses(ErasedAddresses):
    accounts: list[str] = Field(description="The customers whose invoices went to one of the addresses")
    is_in_stripe: bool = Field(
        description="Whether an address came from Stripe, so that synchronising would restore it"
    )
