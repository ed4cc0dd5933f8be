"""The base of the models that services take as bodies."""

from pydantic import BaseModel, ConfigDict


class RequestBody(BaseModel):
    """The body of a request. An unknown field is an error."""

    model_config = ConfigDict(extra="forbid")
