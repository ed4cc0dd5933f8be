"""Webhooks: stores them, and posts the page's news and staff's alerts to programs and chats."""
