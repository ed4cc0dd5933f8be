"""The base of the models that services take as bodies."""

from pydantic import BaseModel, ConfigDict


class RequestBody(BaseModel):
    """The body of a request. An unknown field is an error."""

    # Pydantic checks that a string is valid Unicode only if the string has a constraint. Without one, half a
    # surrogate pair ("\ud800" in JSON) would pass, and fail later when it is stored.
    model_config = ConfigDict(extra="forbid", str_min_length=0)
