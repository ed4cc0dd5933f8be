"""The API's routes about tickets."""

from services.support.tickets.api.attachments import attachment_routes
from services.support.tickets.api.models import (
    AddNote,
    AssignTicket,
    Attachments,
    ChangeSeverity,
    ChangeTicket,
    ChooseParticipant,
    ClassifyTicket,
    CorrectWork,
    Limits,
    LoggedWork,
    LogWork,
    LongText,
    MergeTickets,
    Minutes,
    NewAttachment,
    OpenTicket,
    ReassignTicket,
    ReportViewer,
    Respond,
)
from services.support.tickets.api.tickets import StatusChange, TicketId, ticket_routes
from services.support.tickets.api.worklist import worklist_routes
