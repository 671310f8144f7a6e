/** The walkthrough of the guide about a PostgreSQL that survives its node. */
import { join } from "node:path";
import { BUILD } from "../../../scripts/fabric/programs.js";
import { PROJECT } from "../../sources.js";
import { plugIn, unplug, type Walkthrough } from "../walkthrough.js";

/** The scheduler decides which slot a host gets, so these stand for the numbers in the guide. */
const slotOn = (host: string, service: string) => `$(cat ${service}-${host})`;
const NOTE_SLOTS = `for service in db etcd; do
  tsctl service ps --filter desired-state=running --format '{{.Node}} {{.Name}}' pg_$service |
    while read host name; do echo "\${name##*.}" >$service-$host; done
done`;
const memberOn = (host: string, service = "db") => `pg_${service}.${slotOn(host, service)}`;
const LOST_ETCD = `etcd${slotOn("host3", "etcd")}`;

/** Patroni hands over only to the synchronous standby. */
const MAKE_HOST2_PRIMARY = `for turn in $(seq 30); do
  ! tsctl exec ${memberOn("host2")} -- curl -f localhost:8008/primary || break
  if tsctl exec ${memberOn("host2")} -- curl -f localhost:8008/sync; then
    tsctl exec ${memberOn("host2")} -- patronictl switchover --force
  else
    tsctl exec ${memberOn("host2")} -- sh -c 'patronictl list -f tsv | grep Sync | cut -f2 | xargs -r patronictl restart --force db'
    sleep 5
  fi
done`;
const sql = (query: string) =>
  `tsctl exec --env PGPASSWORD="$(cat postgres-password.txt)" ${memberOn("host1")} -- psql -v ON_ERROR_STOP=1 -h pg_db ${query}`;
const HAS_ROW = `${sql("-d shop -Atc 'TABLE orders'")} | grep 42`;
const IS_WHOLE = `[ $(tsctl service ls | grep -c 'pg_.* 3/3') = 2 ] && ${HAS_ROW}`;
const ON_HOST1 = { "pg_etcd.1": memberOn("host1", "etcd") };

export const REPLICATION: Walkthrough = {
  managers: 3,
  workers: 1,
  steps: [
    {
      at: "umask",
      before: `tsctl node update --availability pause host4; cp ${PROJECT}/examples/postgres-ha/* .
        docker import ${join(BUILD, "debian/postgres-ha.tar")} debian:12`,
    },
    { at: "--build", after: `${NOTE_SLOTS}\n${MAKE_HOST2_PRIMARY}` },
    { at: "service ps", repeat: true },
    {
      at: "createuser",
      fill: { "pg_db.2": memberOn("host2") },
      answers: [
        ["new role", "echo x"],
        ["again", "echo x"],
      ],
    },
    {
      at: "createdb",
      fill: { "pg_db.2": memberOn("host2") },
      after: sql("-d shop -c 'CREATE TABLE orders AS SELECT 42'"),
      check: `tsctl exec ${memberOn("host1")} -- patronictl list | grep Sync`,
    },
    {
      at: "patronictl list",
      before: unplug("host2"),
      fill: { "pg_db.1": memberOn("host1") },
      repeat: true,
      check: `! tsctl exec ${memberOn("host1")} -- patronictl list | grep db${slotOn("host2", "db")} && ${HAS_ROW}`,
    },
    { at: "drain host3", before: plugIn("host2"), check: HAS_ROW },
    { at: "active host3", check: IS_WHOLE },
    {
      at: "BACKUP_SCHEDULE",
      before: `rm -rf /mnt/backup; mkdir /mnt/backup; openssl rand -hex 32 | tsctl secret create key -
        tsctl backup-target create main --repository /mnt/backup --password-secret key`,
    },
    { at: "backup restore", before: sql("-c 'DROP DATABASE shop'") },
    { at: "--name load", check: HAS_ROW },
    {
      at: "member list",
      before: { ...unplug("host3"), host1: "until tsctl node update --availability active host4; do sleep 1; done" },
      fill: ON_HOST1,
      repeat: true,
      check: "tsctl node ls | grep 'host3 *Down'",
    },
    {
      at: "member remove",
      fill: {
        "ID-OF-ETCD3": `$(tsctl exec ${memberOn("host1", "etcd")} -- etcdctl member list | grep ${LOST_ETCD} | cut -d, -f1)`,
        ...ON_HOST1,
      },
    },
    { at: "member add", fill: { etcd3: LOST_ETCD, ...ON_HOST1 } },
    { at: "release", fill: { etcd3: LOST_ETCD } },
    {
      at: "release",
      fill: { db3: `db${slotOn("host3", "db")}` },
      check: `${IS_WHOLE} && tsctl exec ${memberOn("host3")} -- psql -d shop -Atc 'TABLE orders' | grep 42`,
    },
  ],
};
