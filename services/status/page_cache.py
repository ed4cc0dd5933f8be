"""Keeps the released import path of `services.status.public.page_cache`."""

from services.status.public.page_cache import (
    BYTES_MOST,
    CACHE_CONTROL,
    CachedFile,
    Encoding,
    Headers,
    PageCache,
)

__all__ = ["BYTES_MOST", "CACHE_CONTROL", "CachedFile", "Encoding", "Headers", "PageCache"]
