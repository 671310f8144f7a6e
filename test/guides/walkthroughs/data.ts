/** Walkthroughs of the guides about volumes and backups. */
import { PROJECT } from "../../sources.js";
import { examplesOf } from "../examples.js";
import { OPEN_SHOP } from "../shop.js";
import { below, createService, plugIn, unplug, type Walkthrough } from "../walkthrough.js";

const availability = (value: string, hosts: string) => `tsctl node update --availability ${value} ${hosts}`;
const EMPTY_SHARE = "rm -rf /mnt/backup; mkdir /mnt/backup";
const DATABASE_RUNS = "tsctl exec db pg_isready";

export const VOLUMES: Walkthrough = {
  managers: 1,
  workers: 2,
  on: "laptop",
  steps: [
    // Pausing the other nodes puts the volume where the guide has it.
    { at: "volume ls", before: { host1: availability("pause", "host2 host3"), laptop: OPEN_SHOP } },
    {
      at: "volume.pin",
      before: {
        host1: `mkdir -p /srv/files; ${createService("files", "--mount type=bind,source=/srv/files,target=/data --image nginx")}`,
      },
      fill: { SERVICE: "files" },
      check: "tsctl volume ls | grep hostdir--srv--files",
    },
    { at: "volume move", before: availability("active", "host2 host3"), check: DATABASE_RUNS },
    {
      at: "--move-volumes",
      before: availability("pause", "host1"),
      after: `${EMPTY_SHARE}; openssl rand -hex 32 | tsctl secret create key -
        tsctl backup-target create main --repository /mnt/backup --password-secret key; tsctl backup create shop_db-data`,
    },
    { at: "drain host3", after: availability("active", "host2 host3"), check: DATABASE_RUNS },
    { at: "why shop_db", before: unplug("host3"), repeat: true },
    {
      at: "backup restore",
      // The next command is an alternative, so the volume's new node is lost too.
      after: { host1: availability("active", "host1"), ...unplug("host2") },
      check: "tsctl node ls | grep 'host2 *Down'",
    },
    {
      at: "volume release",
      after: { laptop: `${plugIn("host2").laptop}; ${plugIn("host3").laptop}` },
      check: `${DATABASE_RUNS}; [ $(tsctl node ls | grep -c Ready) = 3 ]`,
    },
    { at: "type=nfs", skip: { reason: "the tests have no NFS server", test: undefined } },
    {
      at: "volume rm",
      before: `tsctl up; tsctl down
        for node in host2 host3; do until tsctl volume rm --node $node shop_db-data; do sleep 1; done; done`,
      fill: { VOLUME: "shop_db-data" },
      repeat: true,
    },
  ],
};

const FIRST_APPLICATION = examplesOf("first-application")
  .filter(({ chapter, kind }) => chapter === "Deploy" && kind === "command")
  .map(({ text }) => text);

const AS_ADMIN = '-u "admin:$(cat admin-password.txt)"';
const CATEGORIES = "https://reader.example.com/v1/categories";
/** What a rehearsal must leave as it is. */
const PRODUCTION_STATE = "{ tsctl node ls -q; tsctl service ps -q reader_db; find /mnt/backup -type f | sort; }";

export const BACKUP: Walkthrough = {
  managers: 1,
  skippedChapters: {
    "A host with data is lost": { reason: "another test loses hosts of projects", test: "cluster/retire-restore" },
    "After losing every host": { reason: "another test runs its commands on six hosts", test: "backups/disaster" },
  },
  steps: [
    {
      at: "umask",
      before: [EMPTY_SHARE, `cp ${PROJECT}/examples/reader/compose.yaml .`, ...FIRST_APPLICATION].join("\n"),
    },
    { at: "restore --force", check: "tsctl service ls | grep 'reader_db.*1/1'" },
    { at: "backup fetch", check: "grep -q '^host' pg_hba.conf" },
    {
      at: "systemctl stop",
      before: `tsctl ingress enable --email admin@example.com
        until curl -fsS ${AS_ADMIN} -d '{"title":"Backed up"}' ${CATEGORIES}; do sleep 1; done
        docker tag nginx:1.28 own:1; tsctl image push own:1; ${createService("own", "--publish 8080:80 --image own:1")}
        tsctl backup create reader_db-data; tsctl backup create --cluster
        until curl -fsS ${AS_ADMIN} -d '{"title":"Later"}' ${CATEGORIES}; do sleep 1; done
        ${PRODUCTION_STATE} >production.txt`,
    },
    { at: "backup ls", repeat: true },
    {
      at: "--connect-to",
      repeat: true,
      shown: "Backed up",
      after: {
        host4: `docker volume create -o type=nfs -o o=addr=192.168.99.11 -o device=:/srv shared
          tsctl service create -d --name files --mount source=shared,target=/data --image nginx
          tsctl service create -d --name direct --network host --image nginx`,
      },
      check: {
        host4: `curl -fsS ${AS_ADMIN} --connect-to ::127.0.0.1: ${CATEGORIES} | grep -v Later
          tsctl exec reader_db.1 psql --host 192.168.99.11 --port 2377 2>&1 | grep 'Connection refused'
          curl -fsS http://192.168.99.14:8080/ | grep nginx:1.28
          tsctl service ps --no-trunc files | grep 'does not allow the remote volume shared'
          tsctl service ps --no-trunc direct | grep 'does not allow the host network'`,
      },
    },
    {
      at: "docker volume rm",
      after: "tsctl service rm own; docker image rm own:1",
      check: {
        host4: '[ -z "$(docker ps -aq; docker volume ls -q | grep reader)" ]',
        host1: `${PRODUCTION_STATE} | diff production.txt -; curl -fsS ${AS_ADMIN} ${CATEGORIES} | grep Later`,
      },
    },
    {
      at: "backup.dump",
      file: "dump.yaml",
      complete: below("services.db"),
      after: "tsctl up -f compose.yaml -f dump.yaml; tsctl backup create reader_db-data",
    },
    {
      at: "restore reader_db-data --force",
      check: "tsctl exec reader_db.1 -- psql -U miniflux -c 'SELECT username FROM users' | grep admin",
    },
    {
      at: "/srv/db",
      file: "bind.yaml",
      complete: below("services.db"),
      // With an empty database, the application would fail its route checks.
      after: `tsctl down; rm -rf /srv/db
        cp -a "$(docker volume inspect --format '{{.Mountpoint}}' reader_db-data)" /srv/db
        tsctl up -f compose.yaml -f bind.yaml --accept-defaults
        tsctl backup create hostdir--srv--db`,
    },
    {
      at: "tsctl up",
      check: "tsctl exec news_db.1 -- psql -U miniflux -c 'SELECT username FROM users' | grep admin",
    },
  ],
};
