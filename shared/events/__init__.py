"""All events on Kafka, in a module for each producer. The names of their fields, and the order of these, are
the wire format, which tests compare byte by byte: a change of meaning needs a new name.

No event holds personal data.
"""

from shared.events.billing import BillingEvent, CreditApproved, CreditSettled
from shared.events.fields import CreditCause, Deployment, Severity, TicketKind
from shared.events.journal import (
    ClockAdvanced,
    DecodedEntry,
    Event,
    JournalEntry,
    ReplayLine,
    Source,
    TargetEvent,
)
from shared.events.operations import (
    DowntimeCorrected,
    ImportBatch,
    MaintenanceAnnounced,
    MaintenanceCancelled,
)
from shared.events.probe import (
    MAX_CHECKS,
    MAX_EVIDENCE,
    MAX_LOCATIONS,
    MAX_RESULTS,
    Check,
    CheckOptions,
    CheckOutcome,
    Evidence,
    PlainHeader,
    ProbeEvent,
    ProbeOutcome,
    ProbeResult,
    ProbeResults,
    RequestsCounted,
    State,
    TargetConfigured,
    TargetDeclared,
    TargetObserved,
    TargetsObserved,
    TargetStateChanged,
)
from shared.events.sla import (
    POSITION_PENDING,
    Credit,
    CreditAdjusted,
    CreditGranted,
    DeadlineLifted,
    EmittedEvent,
    EventRejected,
    JournalPosition,
    MonthClosed,
    QuarterFigures,
    QuotaChanged,
    QuotaOpened,
    QuotaRestored,
    QuotaUsed,
    QuotaWarned,
    ResolutionAtRisk,
    ResolutionDue,
    ResolutionMet,
    ResolutionMissed,
    ResponseAtRisk,
    ResponseDue,
    ResponseLate,
    ResponseMet,
    ResponseMissed,
    TermsNoticeDue,
    TicketUncovered,
)
from shared.events.subscriptions import (
    MAX_TARGETS,
    SubscriptionCancelled,
    SubscriptionChanged,
    SubscriptionEvent,
    SubscriptionStarted,
    SubscriptionStartedV2,
    start_event_type,
)
from shared.events.terms import (
    AnyTermsPublished,
    TermsPublished,
    TermsPublishedV2,
    TermsPublishedV3,
    terms_event,
)
from shared.events.tickets import (
    FirstResponseSent,
    SeverityChanged,
    TicketClassified,
    TicketClosed,
    TicketEvent,
    TicketOpened,
    TicketReopened,
    TicketWithdrawn,
    WorkCorrected,
    WorkLogged,
)
