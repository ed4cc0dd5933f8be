"""Settings that only compose.yaml has (`GARANT_...`)."""

from __future__ import annotations

from cli.server.addresses import read_address
from shared.settings import Settings, SettingsInvalid


class ComposeSettings(Settings, env_prefix="GARANT_", env_ignore_empty=True):
    domain: str = ""
    """With example.com, the sites are status.example.com, my.example.com and console.example.com. The three
    settings below can each give one site a different name."""
    status_domain: str = ""
    portal_domain: str = ""
    console_domain: str = ""
    backup_folder: str = "./backups"
    """The host's folder that Compose mounts as /backups."""

    def list_addresses(self) -> dict[str, str]:
        """Returns the public URL of each site, or {} if no domain is set. Raises SettingsInvalid."""
        addresses: dict[str, str] = {}
        for site, label in (("status", "status"), ("portal", "my"), ("console", "console")):
            own = getattr(self, f"{site}_domain")
            variable = f"GARANT_{site.upper()}_DOMAIN" if own else "GARANT_DOMAIN"
            if self.domain:
                address = read_address(own or f"{label}.{self.domain}")
                if not address or address.count(":") > 1:  # Caddy is published on the usual ports only
                    raise SettingsInvalid(f"{variable}: write only a DNS name in ASCII, like example.com.")
                if address in addresses.values():
                    raise SettingsInvalid("Give the status page, the portal and the console a name each.")
                addresses[site] = address
            elif own:
                raise SettingsInvalid(f"{variable} is set: set GARANT_DOMAIN too, which starts Caddy.")
        return addresses
