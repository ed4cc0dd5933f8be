"""Postfix and Dovecot as a provider runs them: with STARTTLS, and with XOAUTH2, whose tokens Dovecot has a
token server confirm. A user may send from their own address only."""

from __future__ import annotations

from pathlib import Path

from tests.kit.mail.debian_server import DebianServer
from tests.kit.token_server import TokenServer
from tests.services.support.kit.outgoing_emails import make_certificate


class OAuthServer(DebianServer):
    """Its certificate is for localhost, and `ca_file` trusts it."""

    def __init__(self, folder: Path, tokens: TokenServer) -> None:
        super().__init__(folder)
        self.tokens, self.ca_file = tokens, self.root / "authority.pem"
        key = make_certificate(self.ca_file)
        (self.root / "oauth2.conf").write_text(
            f"introspection_mode = post\nintrospection_url = {tokens.introspection_url}\n"
            "username_attribute = username\nactive_attribute = active\nactive_value = true\n"
        )
        dovecot = (self.root / "dovecot.conf").read_text()
        dovecot = dovecot.replace("ssl = no", f"ssl = yes\nssl_cert = <{key}\nssl_key = <{key}")
        dovecot = dovecot.replace("plain login", "plain login xoauth2").replace(
            "passdb {",
            f"passdb {{\n  driver = oauth2\n  mechanisms = xoauth2\n  args = {self.root}/oauth2.conf\n}}\n"
            "passdb {\n  mechanisms = plain login",
        )
        dovecot = dovecot.replace("uid=mail", "allow_all_users=yes uid=mail")  # LMTP has no mechanism
        (self.root / "dovecot.conf").write_text(dovecot)
        self._map("senders", {user: user for user in self.users})
        with (self.root / "etc" / "main.cf").open("a") as main:
            main.write(
                f"smtpd_tls_chain_files = {key}\nsmtpd_tls_security_level = may\nsmtpd_tls_auth_only = yes\n"
                f"smtpd_sender_login_maps = texthash:{self.root}/etc/senders\n"
                "smtpd_sender_restrictions = reject_sender_login_mismatch\n"
            )
        with (self.root / "etc" / "master.cf").open("a") as master:
            master.write("tlsmgr unix - - n 1000? 1 tlsmgr\n")

    def end_sessions(self, address: str) -> None:
        """Disconnects the user's IMAP clients, as a provider does when their token ends."""
        self._doveadm("kick", address, fails=True)
