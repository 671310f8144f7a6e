/** A real PostgreSQL and a process take a password from a secret. The value is searched for on all disks and in all that clients are shown. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { procText } from "../../scripts/fabric/host-processes.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { running, STEADY_LEADER, tasks } from "../cluster/with-cluster.js";
import { contentsOf, everythingIn } from "../security/secrets-search.js";

const HOST = "host1";
const IMAGE = "database:1";
const PACKAGE = resolve(import.meta.dirname, "../../postgresql-15/usr");
const MARK = randomBytes(12).toString("hex");
const PASSWORD = `${MARK} &|"'$x`;
const PSQL = "/usr/lib/postgresql/15/bin/psql -XAtw -h 127.0.0.1 -U postgres";
/** As in the official image, the variable is the password of a new database. */
const SERVE = `set -e
echo "$POSTGRES_PASSWORD" >/dev/shm/password
programs=/package/lib/postgresql/15/bin
[ -e /data/cluster ] || $programs/initdb -N -U postgres --auth scram-sha-256 --pwfile /dev/shm/password --no-locale --wal-segsize=1 /data/cluster
exec $programs/postgres -D /data/cluster --unix_socket_directories= --jit=off
`;

let cluster: Cluster;
const tsctl = (line: string, ...more: readonly string[]) => cluster.control([...line.split(" "), ...more]);
const docker = (socket: string, line: string) =>
  execFileSync("docker", ["--host", `unix://${socket}`, ...line.split(" ")], {
    encoding: "utf8",
    stdio: "pipe",
    timeout: 120_000,
  });
const engine = (line: string) => docker(cluster.engines.of(HOST).socket, line);
const swarm = (line: string) => docker(localSockets(cluster.socket).docker, line);
const ids = (service: string) => running(cluster, service).map(({ id }) => id);
const variable = (service: string, name: string) => tsctl(`exec ${ids(service)[0]} sh -c`, `printf %s "$${name}"`);

function deploy(password: string): string {
  const file = join(cluster.directory, "compose.json");
  const data = join(cluster.directory, "data");
  mkdirSync(data, { recursive: true });
  execFileSync("chown", ["nobody", data]);
  const labels = {
    "com.tswarm.secret-env.POSTGRES_PASSWORD": "password",
    "com.tswarm.secret-env.PGPASSWORD": "password",
  };
  const db = {
    image: IMAGE,
    pull_policy: "never",
    user: "nobody",
    command: ["sh", "/serve"],
    stop_signal: "SIGINT",
    labels,
    secrets: ["password"],
    volumes: ["/usr:/usr:ro", `${PACKAGE}:/package:ro`, `${data}:/data`, "notes:/notes"],
    healthcheck: { test: `exec ${PSQL} -c 'SELECT 1'`, interval: "1s", timeout: "20s", start_period: "120s" },
    pre_start: [{ command: ["sh", "-c", "echo length $${#PGPASSWORD}"] }],
    deploy: { labels: { "tswarm.backup.schedule": "@yearly", "tswarm.backup.dump": `${PSQL} -c 'SELECT 1'` } },
  };
  const secrets = { password: { environment: "SHOP_PASSWORD" } };
  writeFileSync(file, JSON.stringify({ services: { db }, volumes: { notes: {} }, secrets }));
  process.env.SHOP_PASSWORD = `${password}\n`;
  try {
    return tsctl("stack deploy shop -c", file);
  } finally {
    delete process.env.SHOP_PASSWORD;
  }
}

function assertHidden(t: ExecutionContext, service: string): void {
  const containers = engine("ps --all --quiet").trim().replaceAll("\n", " ");
  const shown = [
    ...[
      `service inspect ${service} --format json`,
      `service ps ${service} --format json`,
      "events --since 1h --until 0s",
    ].map((line) => tsctl(line)),
    swarm(`service inspect ${service}`),
    engine(`inspect ${containers}`),
    cluster.logs(),
    ...readdirSync("/proc").map((pid) => (/^\d+$/.test(pid) ? procText(Number(pid), "cmdline") : "")),
  ];
  t.deepEqual(
    shown.filter((text) => text.includes(MARK)),
    [],
  );
  // This includes the engine's bundles, which are on a disk here.
  const files = everythingIn(cluster.directory).filter(
    ({ kind, path }) => kind === "file" && !path.includes("/netns/"),
  );
  t.true(files.some(({ path }) => path.endsWith("/config.v2.json")));
  t.deepEqual(
    files.filter(({ path }) => contentsOf(path).includes(MARK)),
    [],
  );
}

test.before(async (t) => {
  t.timeout(600_000);
  const setting = { hosts: [HOST], engines: { "live-restore": true }, ownMounts: true, daemonArguments: STEADY_LEADER };
  cluster = await Cluster.start({ ...setting, tag: `sv${process.pid % 10000}` });
  const config = { Env: ["POSTGRES_PASSWORD=of-the-image"] };
  await cluster.engines.load(makeImage({ tags: [IMAGE], files: { "/serve": SERVE }, config }));
  const key = join(cluster.directory, "recovery.key");
  const folder = join(cluster.directory, "nas");
  writeFileSync(key, randomBytes(32).toString("hex"));
  mkdirSync(folder);
  tsctl("secret create key", key);
  tsctl("backup-target create nas --no-nightly --password-secret key --repository", folder);
});
test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster.logs());
});
test.after.always(() => cluster?.remove());

test.serial(
  "a database, its step, health check, dump and commands get the password, also after restarts",
  async (t) => {
    t.timeout(600_000);
    deploy(PASSWORD);
    const before = ids("shop_db");
    t.regex(tsctl("service logs shop_db-pre-start"), new RegExp(`length ${PASSWORD.length}\\n`));
    t.is(variable("shop_db", "POSTGRES_PASSWORD"), PASSWORD);
    const login = (...flags: readonly string[]) =>
      cluster.outcome(["exec", ...flags, "shop_db.1", ...PSQL.split(" "), "-cSELECT 7"]);
    t.regex(login("--env", "PGPASSWORD=wrong").stderr, /password authentication failed/);
    tsctl("volume backup shop_notes");

    await cluster.stopDaemon(HOST);
    await cluster.engines.of(HOST).restart();
    await cluster.startDaemon(HOST);
    await cluster.until("a command logs in", () => login().stdout === "7\n");
    deploy(PASSWORD);
    t.deepEqual(ids("shop_db"), before);
    assertHidden(t, "shop_db");

    tsctl("exec shop_db.1 sh -c", `echo "ALTER USER postgres PASSWORD '\${PGPASSWORD%% *}2'" | ${PSQL}`);
    deploy(`${MARK}2`);
    t.is(variable("shop_db", "PGPASSWORD"), `${MARK}2`);
    t.is(login().stdout, "7\n");
    swarm("service update --container-label-add com.tswarm.secret-env.OTHER=password shop_db");
    t.is(variable("shop_db", "OTHER"), `${MARK}2`);
    assertHidden(t, "shop_db");
  },
);

test.serial("a process gets the password, and what its health check prints stays on the node", async (t) => {
  t.timeout(600_000);
  const secret = "--secret source=shop_password.2,target=password";
  const check = ["--health-interval", "200ms", "--health-cmd", 'echo "$A"; test -n "$A" -a -z "$SICK"'];
  tsctl(`service create --name job --user nobody ${secret} --secret-env A=password`, ...check, "--", "sleep", "1000");
  t.regex(tsctl("service inspect job"), /Environment:\s+A from secret password\n/);
  await cluster.stopDaemon(HOST);
  await cluster.startDaemon(HOST);
  await cluster.until(
    "a command has the variable",
    () => cluster.outcome(["exec", "job.1", "printenv", "A"]).stdout === `${MARK}2\n`,
  );
  const refused = cluster.outcome(["service", "update", "--secret-rm", "shop_password.2", "job"]);
  t.regex(refused.stderr, /variable A needs the secret "password", which the service does not have/);
  tsctl("service update --detach --secret-env-add SICK=password --restart-condition none job");
  await cluster.until("the new task is unhealthy", () =>
    tasks(cluster, "job").some(({ error }) => /unhealthy.*status 1$/.test(error)),
  );
  assertHidden(t, "job");
});
