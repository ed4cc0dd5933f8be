"""The console's templates and translations, on top of those that it shares with the portal."""

from services.console.invoicing_words import word_blocked, word_invoicing_limits
from shared.figures.month_wording import word_ticket_changes
from shared.locations.formats import FORMATS
from shared.pages.renderer import Renderer
from shared.targets.kinds import list_kinds

RENDERER = Renderer(
    "services.console",
    word_blocked=word_blocked,
    word_invoicing_limits=word_invoicing_limits,
    word_ticket_changes=word_ticket_changes,
    list_check_kinds=list_kinds,
    name_monitor=lambda key: FORMATS[key].product,
)
read_locale = RENDERER.read_locale
