"""The names of `shared.user_input.terms_values`, for programs that import them from here."""

from shared.user_input.terms_values import (
    format_decimal,
    format_hours,
    read_allowance,
    read_business_hours,
    read_day,
    read_days,
    read_hours,
    read_hours_of_fee,
    read_minutes,
    read_price,
    read_time_of_day,
    read_times,
    read_whole_percent,
    read_whole_percents,
)

__all__ = [
    "format_decimal",
    "format_hours",
    "read_allowance",
    "read_business_hours",
    "read_day",
    "read_days",
    "read_hours",
    "read_hours_of_fee",
    "read_minutes",
    "read_price",
    "read_time_of_day",
    "read_times",
    "read_whole_percent",
    "read_whole_percents",
]
