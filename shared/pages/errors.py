"""The errors raised when somebody may not see a page or submit a form."""


class SignInNeeded(Exception):
    """Nobody is signed in, or the session is restricted and the form that was sent is not routine."""


class ForeignForm(Exception):
    """The submitted data does not come from a form of this session, so it fails the CSRF check."""
