# Starts MariaDB as its official image does: an empty volume is initialized with a temporary server, which has only a unix socket.
set -e
server="mariadbd --no-defaults --user=mysql --datadir=/data --socket=/run/mysqld/mysqld.sock --innodb-log-file-size=8M"
install -d -o mysql /data /run/mysqld
if [ ! -e /data/mysql ]; then
  mariadb-install-db --no-defaults --user=mysql --datadir=/data --auth-root-authentication-method=normal --skip-test-db --innodb-log-file-size=8M
  $server --skip-networking &
  until mariadb -e "SELECT 1"; do sleep 0.2; done
  # An init script that takes longer than the health check, and makes a table and a row.
  sleep 4
  mariadb -e "CREATE DATABASE shop; CREATE TABLE shop.seeds (name text); INSERT INTO shop.seeds VALUES ('seed');
    ALTER USER root@localhost IDENTIFIED BY '$MARIADB_ROOT_PASSWORD'"
  kill $!
  wait $!
fi
exec $server
