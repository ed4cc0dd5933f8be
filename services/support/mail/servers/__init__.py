"""The connection settings of the IMAP server and the SMTP relay, and how to log in to them."""
