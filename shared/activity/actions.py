"""The actions in the activity log, and the routes and events that cause them.

An action is written KIND.VERB, where the kind is that of the object that was changed.
"""

from __future__ import annotations

_CAUSES = {
    "subscription.started": ["POST /subscriptions", "SubscriptionStarted"],
    "subscription.changed": ["POST /subscriptions/{}/changes", "SubscriptionChanged"],
    "subscription.cancelled": ["POST /subscriptions/{}/cancellation", "SubscriptionCancelled"],
    "subscription.resumed": ["DELETE /subscriptions/{}/cancellation"],
    "subscription.imported": ["POST /imports"],
    "subscription.invoice_from": ["PUT /subscriptions/{}/invoice-from"],
    "subscription.waived": ["POST /subscriptions/{}/waivers"],
    "subscription.released": ["POST /waiting-invoices/release"],
    "subscription.invoiced_elsewhere": ["POST /waiting-invoices/invoiced-elsewhere"],
    "invoice.issued": ["POST /invoices", "POST /subscriptions/{}/final-invoice"],
    "invoice.voided": ["POST /invoices/{}/void", "POST /lost-voids"],
    "invoice.resent": ["POST /invoices/{}/resend"],
    "invoice.restored": ["POST /lost-invoices"],
    "invoice.resumed": ["POST /invoice-hold/release"],
    "restore.confirmed": ["DELETE /backups/review"],
    "credit.settled": ["POST /subscriptions/{}/settlements"],
    "credit.released": ["POST /subscriptions/{}/releases", "POST /releases"],
    "credit.claimed": ["POST /subscriptions/{}/claims", "POST /portal/accounts/{}/credits/{}/claim"],
    "credit.declined": ["POST /declines"],
    "credit.shared": ["PUT /credits/{}/link"],
    "credit.unshared": ["DELETE /credits/{}/link"],
    "credit.retried": ["POST /transfers/retry"],
    "quarantine.resolved": ["POST /quarantine/{}/resolution"],
    "account.saved": ["PUT /customers/{}"],
    "account.erased": ["DELETE /customers/{}"],
    "account.emails_erased": ["DELETE /accounts/{}/invoice-emails"],
    "account.contacts_imported": ["POST /contact-imports"],
    "customer_emails.switched": ["PUT /customer-emails"],
    "seller.issuer_chosen": ["PUT /seller/issuer"],
    "seller.saved": ["PUT /seller"],
    "settings.saved": ["PATCH /profile"],
    "incident.opened": ["POST /incidents"],
    "incident.updated": ["POST /incidents/{}/updates"],
    "hook.added": ["POST /hooks"],
    "hook.removed": ["DELETE /hooks/{}"],
    "hook.tested": ["POST /hooks/{}/test"],
    "maintenance.announced": ["POST /maintenance"],
    "maintenance.changed": ["PUT /maintenance/{}"],
    "maintenance.cancelled": ["DELETE /maintenance/{}"],
    "target.maintenance_announced": ["MaintenanceAnnounced"],
    "target.maintenance_cancelled": ["MaintenanceCancelled"],
    "target.added": ["POST /targets"],
    "target.changed": ["PUT /targets/{}"],
    "target.removed": ["DELETE /targets/{}"],
    "target.corrected": ["POST /targets/{}/corrections", "DowntimeCorrected"],
    "target.imported": ["POST /imported-corrections"],
    "target.measured": ["TargetStateChanged", "TargetObserved", "TargetsObserved"],
    "signing.replaced": ["POST /signing-keys/replace"],
    "signing.restored": ["POST /signing-keys/restore"],
    "terms.published": ["POST /terms", "TermsPublished", "TermsPublishedV2"],
    "ticket.opened": ["POST /tickets", "POST /messages/{}/split", "TicketOpened"],
    "ticket.answered": ["POST /tickets/{}/response", "FirstResponseSent"],
    "ticket.participants": ["POST /tickets/{}/participants"],
    "ticket.classified": ["POST /tickets/{}/kind", "TicketClassified"],
    "ticket.severity": ["POST /tickets/{}/severity", "SeverityChanged"],
    "ticket.moved": ["POST /tickets/{}/assign"],
    "ticket.merged": ["POST /tickets/{}/merge"],
    "ticket.assigned": ["POST /tickets/{}/assignee"],
    "ticket.noted": ["POST /tickets/{}/notes"],
    "ticket.work_logged": ["POST /tickets/{}/work", "WorkLogged"],
    "ticket.work_corrected": ["POST /tickets/{}/work/corrections", "WorkCorrected"],
    "ticket.closed": ["POST /tickets/{}/close", "TicketClosed"],
    "ticket.reopened": ["POST /tickets/{}/reopen", "TicketReopened"],
    "ticket.withdrawn": ["POST /tickets/{}/withdraw", "TicketWithdrawn"],
    "message.erased": ["DELETE /messages/{}"],
    "message.released": ["POST /quarantine/{}/release"],
    "message.discarded": ["POST /quarantine/{}/discard", "POST /quarantine/discard"],
    "message.imported": ["POST /skipped-emails/import"],
    "message.sender_erased": ["DELETE /senders/{}"],
    "email.resent": ["POST /outbox/{}/resend"],
    "email.given_up": ["POST /outbox/{}/give-up"],
    "contact.saved": ["PUT /contacts/{}"],
    "contact.removed": ["POST /contacts/{}/remove"],
    "contact.erased": ["DELETE /contacts/{}"],
    "person.erased": ["DELETE /staff/{}"],
    "step.skipped": ["PUT /setup/skipped/{}"],
    "rejection.resolved": ["POST /rejections/resolve"],
    "template.saved": ["PUT /reply-templates/{}"],
    "template.deleted": ["DELETE /reply-templates/{}"],
    "ticket.synced": ["POST /zammad"],
}
ACTIONS = {cause: action for action, causes in _CAUSES.items() for cause in causes}
"""The action of each route and type of event."""

_ID_FIELDS = {"invoice": "number", "terms": "version", "quarantine": "id", "seller": "currency"}


def id_field(action: str) -> str:
    """The field of a request, an answer or an event that names the action's object."""
    kind = action.partition(".")[0]
    return _ID_FIELDS.get(kind, kind)
