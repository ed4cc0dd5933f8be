"""What several services need."""

from shared.old_paths.finder import install

install()
