#!/bin/sh
# Installs or upgrades Garant's agent. It reads GARANT_AGENT_URL and GARANT_AGENT_TOKEN, or keeps those of
# the last time. With GARANT_AGENT_SERVICE=no, or without root or systemd, it runs the agent in the foreground.
# The braces make the shell read the whole script first, so a download that is cut off runs nothing.
{
set -eu
umask 022
fail() { printf 'error: %s\n' "$*" >&2; exit 1; }

sudo='' service=no
if [ "${GARANT_AGENT_SERVICE:-yes}" != no ] && [ -d /run/systemd/system ]; then
  if [ "$(id -u)" = 0 ]; then
    service=yes
  elif command -v sudo >/dev/null && echo "Installing the agent as a service needs root." && sudo true; then
    service=yes sudo=sudo
  fi
fi
if [ $service = yes ]; then
  program=/opt/garant-agent etc=/etc/garant-agent
else
  program=$HOME/.local/share/garant-agent etc=$HOME/.local/share/garant-agent
fi

python=''
for one in /usr/bin/python3 python3 python3.15 python3.14; do
  found=$("$one" -Ic 'import ensurepip, os, sys; assert sys.version_info >= (3, 14)
print(os.path.realpath(sys.executable))' 2>/dev/null) || continue
  # The service may not read home folders.
  case $service:$found in yes:/home/* | yes:/root/*) ;; *) python=$found && break ;; esac
done
[ -n "$python" ] || fail "the agent needs Python 3.14 or newer, with venv. A service cannot use one in a home folder.
Install it as root, and run this again. Use your system's package, or uv (https://docs.astral.sh/uv/):
    UV_PYTHON_BIN_DIR=/usr/local/bin uv python install --install-dir /opt/python 3.14"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
# The settings of the last time stay, except those that this environment has.
$sudo cat "$etc/agent.env" >"$work/agent.env" 2>/dev/null || true
for name in GARANT_AGENT_URL GARANT_AGENT_TOKEN HTTPS_PROXY https_proxy NO_PROXY no_proxy \
  REQUESTS_CA_BUNDLE CURL_CA_BUNDLE SSL_CERT_FILE; do
  eval "value=\${$name:-}"
  [ -n "$value" ] || continue
  { grep -v "^$name=" "$work/agent.env" || true; printf '%s=%s\n' "$name" "$value"; } >"$work/next.env"
  mv "$work/next.env" "$work/agent.env"
done
url=$(sed -n 's|/*$||; s/^GARANT_AGENT_URL=//p' "$work/agent.env")
token=$(sed -n 's/^GARANT_AGENT_TOKEN=//p' "$work/agent.env")
[ -n "$url" ] && [ -n "$token" ] || fail "copy the whole command that the console shows for a new location."
printf '%s\n' "$url" | grep -Eq '^(https://|http://(localhost|127\.0\.0\.1|\[::1\])(:[0-9]+)?/)' ||
  fail "GARANT_AGENT_URL must begin with https://, or others could read the token."

# The token goes through a pipe, because every user can read a program's arguments.
answer=$(printf 'Authorization: Bearer %s\n' "$token" | curl -sS -m 30 -H @- -H 'Content-Type: application/json' \
  -d "{\"clock\": \"$(date -u +%Y-%m-%dT%H:%M:%S.000Z)\"}" "$url/agent/check-in") ||
  fail "$url cannot be reached. Behind a proxy, set HTTPS_PROXY; for a private authority, CURL_CA_BUNDLE."
case $answer in
  '{"version":'*) ;;
  '{"detail":'*) fail "$(printf '%s' "$answer" | sed 's/^{"detail": *"//; s/"}$//')" ;;
  *) fail "the answer from $url is not the receiver's. Check that address, and any proxy on the way." ;;
esac

echo "Fetching the agent and its libraries. This takes a minute."
curl -fsS -o "$work/@WHEEL@" "$url/agent/@WHEEL@"
"$python" -Im venv "$work/venv"
"$work/venv/bin/python" -Im pip install --quiet --disable-pip-version-check --prefer-binary "$work/@WHEEL@" ||
  fail "pip could not install the agent's libraries, so nothing was changed. Without access to PyPI, set PIP_INDEX_URL."

$sudo install -d -m 755 "$program" "$etc"
$sudo install -m 600 "$work/agent.env" "$etc/agent.env"
cat >"$work/probes.yaml" <<'END'
# What only this machine decides. The agent notices a change within seconds.

# Private addresses, such as 10.0.0.5, and this machine's own are probed only with: allow: [private, loopback]
allow: []
END
[ -e "$etc/probes.yaml" ] || $sudo install -m 644 "$work/probes.yaml" "$etc"
$sudo rm -rf "$program/next"
$sudo cp -Rp "$work/venv" "$program/next"
$sudo chown -Rh "$($sudo id -u):$($sudo id -g)" "$program/next"
[ $service = no ] || $sudo systemctl stop garant-agent 2>/dev/null || true
$sudo rm -rf "$program/venv"
$sudo mv "$program/next" "$program/venv"
advice="To probe private addresses, set \`allow\` in $etc/probes.yaml."

if [ $service = no ]; then
  rm -rf "$work"
  while IFS= read -r line; do case $line in [A-Za-z_]*=*) export "$line" ;; esac; done <"$etc/agent.env"
  printf '%s\n' "The agent is in $program. It runs here until Ctrl-C; a service needs root and systemd." "$advice"
  GARANT_HOME=$program/state exec "$program/venv/bin/python" -Im cli.run_agent "$url" --config "$etc/probes.yaml"
fi

id garant-agent >/dev/null 2>&1 ||
  $sudo useradd --system --user-group --home-dir /var/lib/garant-agent --shell /usr/sbin/nologin garant-agent
$sudo tee /etc/systemd/system/garant-agent.service >/dev/null <<'END'
[Unit]
Description=Garant's probe agent
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
User=garant-agent
Environment=GARANT_HOME=/var/lib/garant-agent
EnvironmentFile=/etc/garant-agent/agent.env
ExecStart=/opt/garant-agent/venv/bin/python -Im cli.run_agent ${GARANT_AGENT_URL} --config /etc/garant-agent/probes.yaml
Restart=always
RestartSec=10
StateDirectory=garant-agent
StateDirectoryMode=0700
LimitNOFILE=65536
# For pings.
AmbientCapabilities=CAP_NET_RAW
CapabilityBoundingSet=CAP_NET_RAW
LockPersonality=yes
NoNewPrivileges=yes
PrivateDevices=yes
PrivateTmp=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHome=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectProc=invisible
ProtectSystem=strict
RestrictAddressFamilies=AF_INET AF_INET6 AF_NETLINK AF_UNIX
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallErrorNumber=EPERM

[Install]
WantedBy=multi-user.target
END
$sudo systemctl daemon-reload
$sudo systemctl enable --quiet --now garant-agent
run=_SYSTEMD_INVOCATION_ID=$(systemctl show --value -p InvocationID garant-agent)
for _ in $(seq 60); do
  if $sudo journalctl -q "$run" | grep -q receiver.answers; then
    printf '%s\n' "The agent runs, and Garant has heard from it. Its log: journalctl -u garant-agent" "$advice"
    exit
  fi
  sleep 1
done
$sudo journalctl -q -o cat -n 10 -u garant-agent >&2
fail "the agent is installed, but has not reached Garant. Its log, above, says why. Its settings are in $etc."
}
