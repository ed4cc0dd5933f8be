"""The problems and warnings that an import reports about a row or a file."""

from __future__ import annotations

from msgspec import Struct

QUESTIONS = {
    "unread_figures": (
        "the column {header!r} has figures such as {typed!r}, and is not read. Ignore it with --column "
        "'{header}=', or name its field, as in --column '{header}=price' or --column '{header}=quantity'. "
        "Garant deducts no discounts, so the price must be what the customer pays"
    ),
    "guessed_change": (
        "the column {header!r} is guessed to be {column}, and would change {subscription} from {before} to "
        "{after}. Confirm it with --column '{header}={column}', or ignore it with --column '{header}='"
    ),
    "length_as_period": (
        "{typed!r} in the column {header!r} may be the length of the contract. Name the period that the "
        "price is for, as in --value 'term:{typed}=year' or --value 'term:{typed}=month'"
    ),
    "price_per": (
        "is {price} the price of one seat, or of all {quantity}? Give --price-per seat or "
        "--price-per subscription"
    ),
    "which_currency": "new subscriptions have no currency. Add a column, or give it, as in --currency EUR",
    "renamed_or_new": (
        "{name!r} may be a new name of a customer who is not in the file: {others}. If so, give --renamed "
        "'{name}=ID'. If all such names are new customers, give --confirm new-customers"
    ),
    "same_subscription": (
        "{subscription} would start beside {existing}, which has the same customer and start, and is not in "
        "the file. If they are the same, write Garant's IDs into the file, or ignore its column of "
        "subscription IDs with --column. Otherwise give --confirm new-subscriptions"
    ),
    "quota_currency": (
        "{currency} {annual_price} a year would include {hours} support hours, because the terms give one "
        "for each {per_hour} in any currency. Publish terms with an amount for each currency (`per_hour`), "
        "or give --confirm quota"
    ),
    "which_targets": (
        "subscriptions would have no targets, so no outage would earn them a credit. Add a column 'targets', "
        "give --target for all of them, or give --confirm no-targets"
    ),
    "targets_date": (
        "subscriptions such as {subscription} get their first targets. Give --targets-from-start, which also "
        "grants credits for past months, or --targets-from {month} to begin with the running month"
    ),
}
"""The problems that stop the whole import until a person answers, because Garant could only guess."""

MESSAGES = QUESTIONS | {
    # Why a file is refused
    "twin_columns": "has 2 columns {column}, {first!r} and {second!r}; ignore one of them",
    "misspelled_ids": "has no column subscription; is it {header!r}? Map it, or ignore it",
    "no_ids": "has no column subscription, account or name; add one, or map a column to one of them",
    # Why a row is refused
    "account_twice": "account {account} has several rows; keep one, or add a column of subscription IDs",
    "which_subscription": (
        "the subscription of account {account} is unclear, as billing has {ids}; add a column of "
        "subscription IDs"
    ),
    "product_twice": (
        "account {account} has several rows for the product {product!r}; keep one, or add a column of "
        "subscription IDs"
    ),
    "which_product": (
        "the product {product!r} may be new, or the subscription {ids}; name that subscription's product "
        "with `garant subscription product`, and give it a row with that name"
    ),
    "unknown_in_list": "no target {target!r} is monitored; add it, or correct or map {typed!r}",
    "which_customer": (
        "{name!r} cannot be told from {others}; spell it the same if it is the same customer, or else give "
        "it an ID in a column 'customer ID'"
    ),
    "price_period": (
        "the column {header!r} is not for this row's billing period, which would cost {price}, not {amount}; "
        "give --column '{header}={column}', or rename the column if {amount} is right"
    ),
    "price_of_ended": (
        "the row has the start of {subscription}, which is followed by {successor}; to change the price "
        "of {successor}, give the row its start and billing period"
    ),
    "amounts_disagree": "is it {monthly} a month or {yearly} a year? Empty or ignore the other one",
    "other_period": "a billing period of {months} months is not supported, only one of 1, 3, 6 or 12",
    "longer_period": (
        "the current period, {start} to {end}, is longer than the billing period; correct it, or add a "
        "column 'interval count'"
    ),
    "end_unknown": (
        "the subscription is cancelled, but the row does not say when it ends; add its end date, or map the "
        "column that has it to ends_on"
    ),
    "unreadable": "{reason} (column {column})",
    "ambiguous": "{typed!r} can mean {first} or {second}; write the one that you mean (column {column})",
    "invalid": "{column}: {reason}",
    "malformed_row": "{reason}",
    "missing_column": "the column {column!r} is missing",
    "empty_cell": "the column {column!r} is empty; fill it in",
    "duplicate": "{subscription} is also in line {line}, with other values; keep one of the rows",
    "account_disagrees": "line {line} has another {column} for account {account}; make the rows agree",
    "currency_disagrees": "the price is in {price_currency}, but the currency is {currency}; correct one",
    "columns_disagree": (
        "{column} can be {first!r} (column {chosen!r}) or {second!r} (column {header!r}); ignore the column "
        "that means something else"
    ),
    "periods_disagree": (
        "the billing period can be {first!r} (column {chosen!r}) or {second!r} (column {header!r}); name the "
        "column that the price is for 'billing period', and the other one 'remarks'"
    ),
    "cannot_change": (
        "the {column} of {subscription} is {current} and cannot change to {wanted}; correct the row, or "
        "end this subscription and start one with a new ID on the same day"
    ),
    "restored": (
        "{subscription} was restored from Kafka, and may have invoices that billing has lost; set the date "
        "with `garant subscription invoice-from`"
    ),
    "ambiguous_target": "several targets are named {target!r}; write one of their IDs: {targets}",
    "contact_refused": "{address} was not added; correct the invalid contact in this file, and import again",
    "contact_taken": "{address} belongs to a contact of account {account}; remove it there or here",
    "unknown_plan": (
        "the terms have no plan {typed!r}; write one of theirs ({plans}), or leave the cell empty for none. "
        "If the column means something else, rename it"
    ),
    "plan_ends": (
        "version {version} of the terms has no plan {plan!r} on {day}; choose another plan, or publish terms "
        "that keep it"
    ),
    "unknown_target": (
        "no target {target!r} is monitored; correct the name, give --value 'targets:{target}=ID,ID', or give "
        "--allow-unknown-targets if you add it later"
    ),
    "misspelled_target": (
        "no target {target!r} is monitored; did you mean {nearest!r}? If you add it later, give "
        "--allow-unknown-targets"
    ),
    # Warnings about a row
    "price_rounded": "{amount} a year gives no whole cents for the billing period; it is rounded to {price}",
    "product_named": "the existing subscription {ids} becomes {product!r}; check its targets ({targets})",
    "product_added": "{product!r} becomes a new subscription beside {ids}, which is not in the file",
    "email_chosen": "all addresses become contacts, and the one for invoices is {address}",
    "known_customer": "{name!r} is taken to be the existing customer {account}",
    "name_kept": "the customer keeps the name {current!r}; to change it, map the column to name",
    "own_plan_kept": "the customer keeps their own terms, {plan!r}; `garant subscription change` ends them",
    "not_started": "the subscription has not started, and is not imported",
    "runs_here": "{subscription} is not active in the file, but runs on here; give it an end date to stop it",
    "period_from_dates": "the billing period is taken from the current one, {start} to {end}",
    "period_unchecked": "the price is taken to be for one month; otherwise add a column 'interval count'",
    "start_kept": "the subscription keeps its start, {current}, although the row says {wanted}",
    "items_added": "the price is the total of the subscription's {count} items: {total}",
    "repeated_row": "it repeats line {line}",
    "incomplete_address": "the billing address ({columns}) is not stored, because it lacks: {missing}",
    "value_kept": "{column} is empty, but stays as it is; clear it with `garant customer put {account}`",
    "language_kept": (
        "the documents of {subscription} stay in {current}; to change that, give account {account} a billing "
        "address, and the same language in all its rows"
    ),
    "ends_a_day_early": (
        "{subscription} ends at 00:00 on {ends_on}, a day before its billing period does; write {next_day} "
        "to include that day"
    ),
    "plan_begins_later": "the terms have the plan {plan!r} from {day}, so it applies from then",
    "contact_removed": "{address} was removed from the contacts, and is not added again",
    "contacts_kept": "account {account} keeps its contacts that are not in the file: {count}",
    # Warnings about the file
    "remembered_mapping": "using the mapping remembered from the console (see --no-remembered): {options}",
    "contact_without_email": (
        "contacts that have a name but no email address of their own, and are not imported: {count}. Add a "
        "column 'contacts' with their addresses"
    ),
    "email_without_contact": "statements go only to contacts; to send them, import the emails as 'contacts'",
    "which_separator": (
        "is {typed!r} {first} or {second}? Answer for the whole column with --amount-separator thousands or "
        "--amount-separator decimal"
    ),
    "standard_plan": "subscriptions whose SLA 'Standard' is read as the base terms: {count}",
    "rows_kept": "rows that keep a value that was set in Garant: {count}. A preview (--dry-run) lists them",
    "total_row": "line {line} is a total, and is not imported",
    "list_prices": "an export of list prices knows no discounts; correct the price where a customer has one",
    "ignored_column": "the column {header!r} is unknown, and is not imported",
    "misspelled_column": "the column {header!r} is unknown, and is not imported; did you mean {nearest!r}?",
    "second_column": (
        "{column} is read from the column {chosen!r}, so {header!r} is not imported; rename one if that is "
        "wrong"
    ),
    "contract_length": (
        "the column {header!r} is the length of a contract, and is not imported; the period that a price is "
        "for belongs in a column 'billing period'"
    ),
    "no_plans": "the column {header!r} is not imported, because the terms have no plans",
    "address_needed": (
        "customers who are stored without a complete address: {count}. An invoice needs a town, and a postal "
        "code or a country other than Switzerland. A German seller's also needs a street"
    ),
    "own_country_assumed": "billing addresses without a country are taken to be in yours: {count}",
    "country_assumed": "billing addresses without a country are taken to be in Switzerland: {count}",
    "no_targets": (
        "subscriptions without targets: {count}. Their uptime is not measured, so no outage earns a credit. "
        "Add a column 'targets', or give --target"
    ),
    "targets_from_start": (
        "subscriptions that get their first targets from their start: {count}. Where that changes a result, "
        "customers see it marked as backdated"
    ),
    "price_from_today": (
        "subscriptions whose first price changes only from today: {count}. If it was wrong, import with "
        "--prices-from-start instead, or afterwards backdate it with `garant subscription change`"
    ),
    "price_from_start": (
        "subscriptions whose price is corrected from their start: {count}. Their credits are calculated "
        "again, and the next invoice charges or refunds the difference for periods that Garant has invoiced"
    ),
    "credits_may_follow": (
        "subscriptions that cover days in the past: {count}. Outages that are recorded for their targets on "
        "those days earn credits at once"
    ),
    "credit_notes_follow": (
        "subscriptions that have an end and earn credits: {count}. If Garant issues your invoices, what "
        "none of them deducts comes as an emailed credit note"
    ),
    "contacts_follow": "support does not answer; billing sends it the contacts as soon as it does",
}
"""The English message for each code. Its placeholders are the finding's `column` and `values`."""


class Finding(Struct, frozen=True):
    """A problem or a warning. `code` is a key of `MESSAGES`. `column` is Garant's column name, or empty."""

    code: str
    column: str = ""
    values: dict[str, str] = {}

    @property
    def is_question(self) -> bool:
        return self.code in QUESTIONS

    @property
    def message(self) -> str:
        return MESSAGES[self.code].format(column=self.column, **self.values)


def finding(code: str, column: str = "", /, **values: object) -> Finding:
    return Finding(code, column, {name: str(value) for name, value in values.items()})
