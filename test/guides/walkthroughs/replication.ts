/** The walkthrough of the guide about a PostgreSQL that survives its node. */
import { join } from "node:path";
import { BUILD } from "../../../scripts/fabric/programs.js";
import { PROJECT } from "../../sources.js";
import { examplesOf } from "../examples.js";
import { plugIn, unplug, type Walkthrough } from "../walkthrough.js";

/** The scheduler decides which slot a host gets, so these stand for the numbers in the guide. */
const slotOn = (host: string, service: string) => `$(cat ${service}-${host})`;
const NOTE_SLOTS = `for service in db etcd; do
  tsctl service ps --filter desired-state=running --format '{{.Node}} {{.Name}}' pg_$service |
    while read host name; do echo "\${name##*.}" >$service-$host; done
done`;
const memberOn = (host: string, service = "db") => `pg_${service}.${slotOn(host, service)}`;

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
  `tsctl exec --env PGPASSWORD="$(cat postgres-password.txt)" ${memberOn("host1")} -- psql -P pager=off -v ON_ERROR_STOP=1 -h pg_db ${query}`;
const HAS_ROW = `${sql("-d shop -Atc 'TABLE orders'")} | grep 42`;
const IS_WHOLE = `[ $(tsctl service ls | grep -c 'pg_.* 3/3') = 2 ] && ${HAS_ROW}`;
const ON_HOST1 = { "pg_db.1": memberOn("host1") };
const DB_OF_HOST3 = { db3: `db${slotOn("host3", "db")}` };
const COMMITS = `timeout --foreground 60 ${sql("-d shop -c 'INSERT INTO orders VALUES (1)'")}`;
const waitFor = (script: string) => `until ${script}; do sleep 5; done`;

/** Lets 240 MB of WAL pass, once the replication slot of the member that is away is gone. */
const PASS_WAL = `${waitFor(`${sql("-Atc 'SELECT count(*) FROM pg_replication_slots'")} | grep -x 1`)}
  ${sql(`${"-c 'SELECT txid_current(), pg_switch_wal()' ".repeat(15)} -c CHECKPOINT`)}`;
const keepWal = (size: string) =>
  `tsctl exec ${memberOn("host1")} -- patronictl edit-config --force --quiet --pg wal_keep_size=${size}`;
const whySays = (text: string) => waitFor(`tsctl why | tr -s '[:space:]' ' ' | grep '${text}'`);
const WHY_NAMES_STANDBY = whySays("has not passed yet");
const LEAVE_HOST3_BEHIND = `${keepWal("16MB")}; tsctl node update --availability drain host3
  ${PASS_WAL}
  ${keepWal("4GB")}; tsctl node update --availability active host3
  ${WHY_NAMES_STANDBY}
  tsctl service logs --tail 50 pg_db 2>&1 | grep 'has already been removed'`;

const PRIMARY = "tsctl service ps --format '{{.ID}} {{.Role}}' pg_db | grep primary";
/** Two mistakes: the database does not know the new password, and no new member may become the primary. */
const DEPLOY_MISTAKES = `${PRIMARY} >primary.txt
  echo 'tags: { nofailover: true }' >>patroni.yaml; tsctl stack deploy --detach -c compose.yaml pg
  ${WHY_NAMES_STANDBY}
  tsctl service ls | grep 'pg_db .* 2/3'; ${COMMITS}`;
const PRIMARY_STAYS = `${whySays("has not handed over")}
  ${PRIMARY} | diff - primary.txt; ${COMMITS}; sed -i /nofailover/d patroni.yaml`;

const WIPE = `systemctl stop tswarmd; tswarmd leave --force -d /var/lib/swarmd
  docker ps -aq | xargs -r docker rm --force; docker volume ls -q | xargs -r docker volume rm`;
const LOAD = examplesOf("replication").find(({ text }) => text.includes("--name load"))!.text;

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
      fill: ON_HOST1,
      repeat: true,
      check: `! tsctl exec ${memberOn("host1")} -- patronictl list | grep db${slotOn("host2", "db")} && ${HAS_ROW}`,
    },
    { at: "drain host3", before: plugIn("host2"), check: HAS_ROW },
    { at: "active host3", before: PASS_WAL, check: IS_WHOLE },
    { at: "reinit", before: LEAVE_HOST3_BEHIND, fill: { ...ON_HOST1, ...DB_OF_HOST3 }, check: IS_WHOLE },
    { at: "openssl", after: DEPLOY_MISTAKES },
    {
      at: "ALTER ROLE",
      fill: { "pg_db.1": "$(cut -d' ' -f1 primary.txt)" },
      after: PRIMARY_STAYS,
    },
    { at: "stack deploy", check: `${IS_WHOLE} && ${COMMITS}` },
    {
      at: "BACKUP_SCHEDULE",
      before: `rm -rf /mnt/backup; mkdir /mnt/backup; openssl rand -hex 32 | tee recovery.key | tsctl secret create key -
        tsctl backup-target create main --repository /mnt/backup --password-secret key`,
    },
    { at: "backup restore", before: sql("-c 'DROP DATABASE shop'") },
    { at: "--name load", after: `tsctl service rm load; ${waitFor("tsctl volume rm pg-dump")}`, check: HAS_ROW },
    {
      at: "release",
      before: {
        ...unplug("host3"),
        host3: WIPE,
        host1: waitFor("tsctl node update --availability active host4 && tsctl node ls | grep 'host3 *Down'"),
      },
      fill: { etcd3: `etcd${slotOn("host3", "etcd")}` },
    },
    {
      at: "release",
      fill: DB_OF_HOST3,
      check: `${IS_WHOLE} && tsctl exec ${memberOn("host3")} -- psql -d shop -Atc 'TABLE orders' | grep 42`,
    },
    {
      at: "backup restore",
      on: "host3",
      before: {
        // Six more members would only slow the test down.
        host1: "tsctl backup create --cluster; tsctl service rm pg_db pg_etcd",
        ...plugIn("host3"),
        host3: `tswarmd restore --rehearsal --repository /mnt/backup --key-file recovery.key | grep 'pg_db, pg_etcd'
          systemctl start tswarmd; ${waitFor("tsctl node ls | grep 'Ready.*docker'")}`,
      },
    },
    {
      at: "volume release",
      on: "host3",
      after: { host3: `${waitFor("tsctl service ls | grep 'pg_db .* 3/3'")}\n${LOAD}` },
      check: { host3: `${IS_WHOLE} && ${COMMITS}` },
    },
  ],
};
