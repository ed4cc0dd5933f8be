"""All events that Garant publishes on Kafka, with one module for each producer.

The names and the order of an event's fields are its wire format, which tests compare byte by byte. To change
what a field means, add an event with a new name. No event holds personal data.
"""

# `X as X` tells the type checkers of other programs that X is exported.
# isort: skip_file
from garant.choices import Severity as Severity, State as State
from garant.events.billing import (
    BillingEvent as BillingEvent,
    CreditApproved as CreditApproved,
    CreditDecision as CreditDecision,
    CreditSettled as CreditSettled,
    DeductionChanged as DeductionChanged,
)
from garant.events.fields import (
    CreditCause as CreditCause,
    Deployment as Deployment,
    TicketKind as TicketKind,
)
from garant.events.journal import (
    ClockAdvanced as ClockAdvanced,
    DecodedEntry as DecodedEntry,
    Event as Event,
    JournalEntry as JournalEntry,
    ReplayLine as ReplayLine,
    RulesCorrected as RulesCorrected,
    Source as Source,
    TargetEvent as TargetEvent,
)
from garant.events.locations import (
    MAX_CHANGES as MAX_CHANGES,
    AgentCondition as AgentCondition,
    LocationConfigured as LocationConfigured,
    LocationEvent as LocationEvent,
    LocationHeard as LocationHeard,
    MAX_REFERENCE_HOSTS as MAX_REFERENCE_HOSTS,
    ReferenceHost as ReferenceHost,
    ReferenceHostsConfigured as ReferenceHostsConfigured,
    MonitorReported as MonitorReported,
    ReportedChange as ReportedChange,
)
from garant.events.operations import (
    DowntimeCorrected as DowntimeCorrected,
    DowntimeExcluded as DowntimeExcluded,
    ExclusionWithdrawn as ExclusionWithdrawn,
    ImportBatch as ImportBatch,
    MaintenanceAnnounced as MaintenanceAnnounced,
    MaintenanceCancelled as MaintenanceCancelled,
)
from garant.events.probe import (
    MAX_CHECKS as MAX_CHECKS,
    MAX_EVIDENCE as MAX_EVIDENCE,
    MAX_LOCATIONS as MAX_LOCATIONS,
    MAX_RESULTS as MAX_RESULTS,
    Check as Check,
    CheckOptions as CheckOptions,
    CheckOutcome as CheckOutcome,
    Evidence as Evidence,
    PlainHeader as PlainHeader,
    ProbeEvent as ProbeEvent,
    ProbeOutcome as ProbeOutcome,
    ProbeResult as ProbeResult,
    ProbeResults as ProbeResults,
    RequestsCounted as RequestsCounted,
    TargetConfigured as TargetConfigured,
    TargetDeclared as TargetDeclared,
    TargetObserved as TargetObserved,
    TargetsObserved as TargetsObserved,
    TargetStateChanged as TargetStateChanged,
)
from garant.events.sla import (
    POSITION_PENDING as POSITION_PENDING,
    Credit as Credit,
    CreditAdjusted as CreditAdjusted,
    CreditGranted as CreditGranted,
    DeadlineLifted as DeadlineLifted,
    EmittedEvent as EmittedEvent,
    EventRejected as EventRejected,
    JournalPosition as JournalPosition,
    MonthClosed as MonthClosed,
    QuarterFigures as QuarterFigures,
    QuotaChanged as QuotaChanged,
    QuotaOpened as QuotaOpened,
    QuotaRestored as QuotaRestored,
    QuotaUsed as QuotaUsed,
    QuotaWarned as QuotaWarned,
    ResolutionAtRisk as ResolutionAtRisk,
    ResolutionDue as ResolutionDue,
    ResolutionMet as ResolutionMet,
    ResolutionMissed as ResolutionMissed,
    ResponseAtRisk as ResponseAtRisk,
    ResponseDue as ResponseDue,
    ResponseLate as ResponseLate,
    ResponseMet as ResponseMet,
    ResponseMissed as ResponseMissed,
    TermsNoticeDue as TermsNoticeDue,
    TicketUncovered as TicketUncovered,
)
from garant.events.subscriptions import (
    MAX_TARGETS as MAX_TARGETS,
    SubscriptionCancelled as SubscriptionCancelled,
    SubscriptionChanged as SubscriptionChanged,
    SubscriptionEvent as SubscriptionEvent,
    SubscriptionStarted as SubscriptionStarted,
    SubscriptionStartedV2 as SubscriptionStartedV2,
    UsageCharged as UsageCharged,
    start_event_type as start_event_type,
)
from garant.events.terms import (
    AnyTermsPublished as AnyTermsPublished,
    TermsPublished as TermsPublished,
    TermsPublishedV2 as TermsPublishedV2,
    TermsPublishedV3 as TermsPublishedV3,
    terms_event as terms_event,
)
from garant.events.tickets import (
    FirstResponseSent as FirstResponseSent,
    SeverityChanged as SeverityChanged,
    TicketClassified as TicketClassified,
    TicketClosed as TicketClosed,
    TicketEvent as TicketEvent,
    TicketOpened as TicketOpened,
    TicketReopened as TicketReopened,
    TicketWithdrawn as TicketWithdrawn,
    WorkCorrected as WorkCorrected,
    WorkLogged as WorkLogged,
)
