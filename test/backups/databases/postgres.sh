# Starts PostgreSQL as its official image does: an empty volume is initialized with a temporary server, which has only a unix socket.
set -e
as_postgres="setpriv --reuid postgres --regid postgres --clear-groups"
install -d -o postgres -m 700 /data
install -d -o postgres /run/postgresql
if [ ! -e /data/PG_VERSION ]; then
  $as_postgres initdb --no-locale --no-sync --auth trust /data
  $as_postgres pg_ctl -D /data -o "-c listen_addresses=''" -w start
  # An init script that takes longer than the health check, and makes a role, a table and a row.
  createdb -U postgres shop
  sleep 4
  psql -U postgres -v ON_ERROR_STOP=1 shop -c "CREATE ROLE clerk; CREATE TABLE seeds (name text); INSERT INTO seeds VALUES ('seed');
    GRANT SELECT ON seeds TO clerk"
  $as_postgres pg_ctl -D /data -m fast -w stop
fi
exec $as_postgres postgres -D /data -c listen_addresses='*' -c jit=off
