# Makes a new server with POSTGRES_USER, POSTGRES_PASSWORD and POSTGRES_INITDB_ARGS, then runs the command.
set -eu
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
export PGDATA=/tmp/postgres
printf '%s\n' "$POSTGRES_PASSWORD" > /tmp/password
initdb --username "${POSTGRES_USER:-postgres}" --pwfile /tmp/password --auth trust ${POSTGRES_INITDB_ARGS:-}
echo "host all all all scram-sha-256" >> "$PGDATA/pg_hba.conf"
printf '%s\n' "listen_addresses = '*'" "unix_socket_directories = ''" >> "$PGDATA/postgresql.conf"
exec "$@"
