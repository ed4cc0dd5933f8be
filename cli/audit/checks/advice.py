"""The advice that `garant verify` prints for each kind of difference: what it means, and what to do."""

from __future__ import annotations

WHAT_TO_DO = {
    "missing-state": (
        "The probe results cause this event, but it is not on uptime.changes. Start the SLA service and "
        "verify again. If a change of state is still missing, correct the downtime: docs/how-to/verify.md "
        "says how."
    ),
    "unexpected-state": (
        "This event names a probe result as its cause, but the probe results do not cause it. Correct the "
        "downtime, and find out who may write to uptime.changes: garant platform permissions."
    ),
    "changed-state": (
        "The probe results cause this event with other content. Correct the downtime, and find out who may "
        "write to uptime.changes: garant platform permissions."
    ),
    "missing-input": (
        "This event is on its topic, but not in the journal, so no promise has counted it. Start the SLA "
        "service and verify again. If it is still missing, have it journalled: garant journal repair."
    ),
    "unexpected-input": (
        "This journal entry is not the record that it names as its source. Do not pay what follows from it; "
        "find out who may write to the journal: garant platform permissions."
    ),
    "missing-event": (
        "The journal causes this event, but it is not on its topic. Start the SLA service and verify again. "
        "If it is still missing, let the service publish everything again: docs/how-to/verify.md says how."
    ),
    "unexpected-event": (
        "The journal does not cause this event. Do not pay it; find out who may write to the topic: "
        "garant platform permissions."
    ),
    "changed-event": (
        "The journal causes this event with other content. Do not rely on it; find out who may write to the "
        "topic: garant platform permissions."
    ),
    "changed-checkpoint": (
        "This checkpoint is damaged, or the journal does not lead to it. Rely only on `garant explain "
        "--full-replay CREDIT` until `garant journal rewrite-checkpoints` has replaced it. Find out who may "
        "write to sla.projection.state: garant platform permissions."
    ),
    "missing-entry": (
        "This credit was granted, but billing has not booked it. Start billing and verify again. If it is "
        "still missing, list the conflicting credits: garant credit quarantine."
    ),
    "restated-credit": (
        "An earlier release may have calculated this credit differently, on a Python newer than 3.11. Once "
        "the SLA service and billing are upgraded, decide which total is paid: garant credit quarantine."
    ),
    "unexpected-entry": (
        "Billing has booked a credit that the journal does not cause. Do not pay it: settle it by hand, and "
        "find out where it came from."
    ),
    "changed-entry": (
        "Billing has booked this credit with other content. Keep the database as it is, compare it with its "
        "backup, and find out who may write to it."
    ),
    "missing-billing-event": (
        "Billing has published this event, but it is not on billing.credits, so another billing system may "
        "not know it. If Kafka was restored, stop billing and run: garant archive align billing."
    ),
    "unexpected-billing-event": (
        "Billing's database does not have this event of billing.credits. If the database was restored, stop "
        "billing and run `garant archive align billing`. Otherwise let no other billing system act on it, "
        "and find out who may write to the topic: garant platform permissions."
    ),
    "changed-billing-event": (
        "Billing's database has this event of billing.credits with other content. Let no other billing "
        "system act on it, and find out who may write to the topic: garant platform permissions."
    ),
    "unbooked-billing-event": (
        "Billing has published this event, but its ledger says something else, so a credit may be paid "
        "twice. After a restore, start billing and verify again. Otherwise keep the database as it is, and "
        "compare it with its backup."
    ),
    "unpublished-entry": (
        "The ledger has this entry, but billing has no event about it, so another billing system does not "
        "know it. Keep the database as it is, compare it with its backup, and find out who may write to it."
    ),
    "unexplained-invoice": (
        "This invoice was recorded after a restore, and its lines do not lead to its total, so a credit may "
        "be deducted twice. Compare it with the customer's copy: docs/operations/recover.md says what to do."
    ),
    "mismatched-subscription": (
        "Another producer has published this value, and billing has ignored it. Credits that rest on it are "
        "held. Enter the right price or end on the customer's page, even if billing has it already. If the "
        "start or the billing period differs, end the subscription on its first day, and start a new one."
    ),
    "changed-price": (
        "Credits follow another price than the customer pays at Stripe. In the console, open Customers, "
        "Stripe, and choose Compare now. If the price changed before today, backdate it on the "
        "customer's page."
    ),
    "changed-subscription": (
        "The subscription's end, plan, deployment or targets are not those that follow from Stripe. In the "
        "console, open Customers, Stripe, and choose Compare now."
    ),
    "missing-subscription": (
        "Stripe has this subscription with an SLA, but it earns no credits, because Garant lacks it. In the "
        "console, open Customers, Stripe, and choose Compare now."
    ),
    "doubled-subscription": (
        "Two subscriptions credit this customer for the same outages. If one replaced the other, end the old "
        "one in Garant on the date named. If the customer pays for both, list this in --known."
    ),
    "late-subscription": (
        "This subscription started late in Garant, because it could not be read at first. Enter the missing "
        "days as a subscription with an ID of your own."
    ),
    "missing-deduction": (
        "The invoice that deducted this credit no longer does. If it is in an account that you have moved "
        "away from, leave the credit settled, and list this in --known. If it was voided or changed, open "
        "the credit again: garant credit settle CREDIT --key ... --document INVOICE -- -AMOUNT"
    ),
    "repeated-deduction": (
        "The other billing system deducts this credit more than once. Delete the copies there."
    ),
    "changed-deduction": (
        "The other billing system deducted another amount than billing has booked. If it is 100 times the "
        "credit, as release 0.1.0 sent JPY to Stripe, take that back there or leave it to the customer, and "
        "list it in --known. Else find out who changed the line, and settle the difference: "
        "garant credit settle CREDIT --key ... --document INVOICE -- AMOUNT"
    ),
    "unpaid-credit": (
        "This credit counts as settled, but it only became a balance of a customer who has left. "
        "Pay the balance out, and clear it in the other billing system."
    ),
    "stranded-deduction": (
        "A billing system that you used before still has this credit, and the ledger does not know. Delete "
        "the line there, or the customer gets the credit twice. If an issued invoice deducts it, book that "
        "instead: garant credit settle CREDIT --key REFERENCE --document INVOICE AMOUNT"
    ),
}
