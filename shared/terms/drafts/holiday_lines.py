"""The names of `shared.user_input.holiday_lines`, for programs that import them from here."""

from shared.user_input.holiday_lines import Holiday, date_and_hours, find_order, format_holiday, read_holiday

__all__ = ["Holiday", "date_and_hours", "find_order", "format_holiday", "read_holiday"]
