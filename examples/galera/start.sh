set -eu
answers() { timeout 2 bash -c ": </dev/tcp/$1/3306" 2>/dev/null; }
flags=(--wsrep-node-address="$HOSTNAME")

if [ -e /data/grastate.dat ]; then
  # After a crash, only InnoDB knows how far this member has come.
  position=$(mariadbd --wsrep-recover 2>&1 | sed -n 's/.*Recovered position: //p')
  flags+=(${position:+--wsrep-start-position="$position"})
  # Galera marks the member that was the last to stop.
  if grep -qx 'safe_to_bootstrap: 1' /data/grastate.dat; then flags+=(--wsrep-new-cluster); fi
elif [ "$HOSTNAME" = db1 ] && ! answers db2 && ! answers db3; then
  mariadb-install-db --skip-test-db --auth-root-socket-user=mysql
  password=$(sed "s/['\\]/&&/g" /run/secrets/app-password)
  printf '%s\n' "CREATE DATABASE app;" "GRANT ALL ON app.* TO app IDENTIFIED BY '$password';" >/dev/shm/first.sql
  flags+=(--wsrep-new-cluster --init-file=/dev/shm/first.sql)
fi
exec mariadbd "${flags[@]}"
