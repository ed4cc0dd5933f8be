"""Code that several services share."""

from shared.old_paths.finder import install

install()
