/**
 * Renames, scales and rolls back Debian's PostgreSQL while a client commits. Overlaps and lost commits are found without
 * tswarm's help: see scripts/database. The tests build on each other.
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { CommitRecord, DATABASE_CLIENT } from "../../scripts/database/commit-record.js";
import { Postgres } from "../../scripts/database/postgres.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { imageParts } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { openChannel } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";
import { Pusher, testImage } from "../manager/cluster-images/pusher.js";
import { STEADY_LEADER } from "./with-cluster.js";

const IMAGE = "tswarm.internal/postgres";
/** A worker may read only those of the cluster's images that it is about to run. */
const ON_WORKER = { placement: { constraints: ["node.role==worker"] } };
const LIMIT_MS = 180_000;

let cluster: Cluster;
let database: Postgres;
let record: CommitRecord;
let service: object;

test.before(async (t) => {
  t.timeout(600_000);
  cluster = await Cluster.start({
    tag: `rd${process.pid % 10_000}`,
    hosts: ["host1", "host2"],
    clients: [DATABASE_CLIENT],
    engines: {},
    daemonArguments: STEADY_LEADER,
    timeoutMs: LIMIT_MS,
  });
  database = new Postgres(cluster.directory, { name: "data", runtime: "container", port: 5432 });
  // As with the official image, the file has no command and no label that tells of a server.
  const { command, environment, ...rest } = database.composeService as { command: string[]; environment: object };
  service = {
    ...rest,
    image: `${IMAGE}:15`,
    environment: { ...environment, PGDATA: `${database.witness.dataFolder}/cluster` },
    ports: ["5432:5432"],
    deploy: ON_WORKER,
  };
  const pusher = new Pusher(openChannel(grpcTarget(cluster.socket), skipVerifyCredentials()));
  try {
    for (const tag of ["15", "15.1"]) {
      const config = { Cmd: command.map((word) => word.replaceAll("$$", "$")), Labels: { tag } };
      const { layers, description } = imageParts({ config });
      await pusher.push(testImage(`postgres:${tag}`, [description, ...layers], JSON.parse(description).architecture));
    }
  } finally {
    pusher.client.close();
  }
  await tsctl(t, deploy("db"));
  record = new CommitRecord(cluster, database.port, { pauseMs: 20, slowness: 3 });
  await record.untilCommits();
});
test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster.outcome(["stack", "ps", "--no-trunc", "shop"]).stdout, cluster.logs());
});
test.after.always(async () => {
  await record?.stop();
  await cluster?.remove();
});

/** Writes the Compose file. @returns the command that deploys it */
function deploy(name: string, changes: object = {}): string {
  const path = join(cluster.directory, "compose.yaml");
  const services = { [name]: { ...service, ...changes } };
  writeFileSync(path, JSON.stringify({ version: "3.8", services, volumes: { data: {} } }));
  return `stack deploy --resolve-image never -c ${path} shop`;
}

async function tsctl(t: ExecutionContext, line: string, expected = 0): Promise<string> {
  const { status, stdout, stderr } = await cluster.outcomeMeanwhile(line.split(" "));
  t.is(status, expected, `tsctl ${line}: ${stderr}`);
  return stdout + stderr;
}

function dockerUser(t: ExecutionContext): DockerCliUser {
  const env = {
    PATH: process.env.PATH,
    DOCKER_CONFIG: cluster.directory,
    DOCKER_HOST: `unix://${localSockets(cluster.socket).docker}`,
  };
  return new DockerCliUser(t, env);
}

function docker(t: ExecutionContext, line: string): Promise<string> {
  return dockerUser(t).docker(line);
}

/** Waits until the database has started so many times in all and takes commits, and checks that it has them all. */
async function expectIntact(t: ExecutionContext, starts: number): Promise<void> {
  const { witness } = database;
  await cluster.until(`the database has started ${starts} times`, () => witness.starts.length >= starts);
  t.deepEqual(
    witness.starts.slice(1).filter(({ overlaps, isEmpty }) => overlaps || isEmpty),
    [],
  );
  await record.untilCommits();
  t.deepEqual(await record.lost(), []);
  t.is(witness.starts.length, starts);
}

function untilWaits(name: string): Promise<void> {
  return cluster.until(`a task of ${name} waits for the volume`, async () =>
    /pending.*shop_data/i.test(await cluster.controlMeanwhile(["service", "ps", "--no-trunc", name])),
  );
}

test.serial(
  "the database keeps running without --prune, and while its successor lacks a node or its image",
  async (t) => {
    t.regex(
      oneLine(await tsctl(t, deploy("postgres"), 1)),
      /second database server on volume shop_data .* add --prune/,
    );
    const elsewhere = { deploy: { placement: { constraints: ["node.role==manager"] } } };
    t.regex(
      oneLine(await tsctl(t, `${deploy("postgres", elsewhere)} --prune`, 1)),
      /; volume shop_data .*; the old service shop_db keeps running/,
    );
    // Nothing listens on this port of the host.
    const absent = { image: "127.0.0.1:1/postgres:15" };
    t.regex(
      oneLine(await tsctl(t, `${deploy("postgres", absent)} --prune`, 1)),
      /; node host2: .*; the old service shop_db keeps running/,
    );
    await expectIntact(t, 1);
  },
);

test.serial("tsctl renames it, and rolls that back", async (t) => {
  const changes = { image: `${IMAGE}:15.1`, ports: ["5432:5432", "127.0.0.1:5433:5432"] };
  const output = await tsctl(t, `${deploy("postgres", changes)} --strict --prune`);
  t.regex(output, /node host2: pulling .*waiting for the tasks of shop_db to end/s);
  await expectIntact(t, 2);
  await tsctl(t, "stack rollback --yes shop");
  await expectIntact(t, 3);
});

test.serial("it comes back when its successor fails", async (t) => {
  const unhealthy = {
    // The check fails only once the server has opened the data.
    healthcheck: {
      test: [
        "CMD-SHELL",
        "until /usr/lib/postgresql/15/bin/pg_isready -h 127.0.0.1 -U postgres; do sleep 1; done; exit 1",
      ],
      interval: "200ms",
      timeout: "120s",
      retries: 1,
    },
    deploy: { ...ON_WORKER, restart_policy: { condition: "none" } },
  };
  t.regex(
    await tsctl(t, `${deploy("postgres", unhealthy)} --prune --rollback-on-failure`, 1),
    /^tsctl: .* failed, and was rolled back$/m,
  );
  await expectIntact(t, 5);
});

for (const client of [tsctl, docker]) {
  test.serial(`${client.name} scales it to 2 and back, also by rollbacks`, async (t) => {
    await client(t, "service scale --detach shop_db=2");
    await untilWaits("shop_db");
    await client(t, "service scale --detach shop_db=1");
    await expectIntact(t, 5);
    await client(t, "service rollback --detach shop_db");
    await untilWaits("shop_db");
    await client(t, "service scale --detach shop_db=1");
    await expectIntact(t, 5);
  });
}

test.serial("docker renames it with --prune and without, and tsctl finishes that", async (t) => {
  await docker(t, `${deploy("postgres")} --prune`);
  await expectIntact(t, 6);
  await dockerUser(t).fails(deploy("db", { ports: [] }), /second database server on volume shop_data .* add --prune/);
  await docker(t, deploy("db", { ports: [], deploy: { ...ON_WORKER, replicas: 0 } }));
  await docker(t, "service scale --detach shop_db=1");
  await untilWaits("shop_db");
  await expectIntact(t, 6);
  await tsctl(t, `${deploy("db", { ports: [] })} --prune`);
  await cluster.until("the server has started", () => database.witness.starts.length >= 7);
  await tsctl(t, deploy("db"));
  await expectIntact(t, 8);
  t.log(`${record.commits.length} commits`);
});

test.serial("its volume moves while a second replica waits", async (t) => {
  await tsctl(t, deploy("db", { deploy: {} }));
  await record.untilCommits();
  const starts = database.witness.starts.length;
  await tsctl(t, "service scale --detach shop_db=2");
  await untilWaits("shop_db");
  t.regex(
    await tsctl(t, "volume move shop_data --to host1"),
    /waiting until just one of shop_db.*is now on node host1/s,
  );
  await expectIntact(t, starts + 1);
});
