/** Opens what 0.7.0 has stored of two projects, their variables and a stack: its state directory, and its backups. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { untilSeen } from "../../scripts/fabric/poll.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { running } from "../cluster/with-cluster.js";
import { release } from "../deployments/registry-bed.js";
import type { Row } from "./released-archive.js";
import { HOST, NEIGHBOUR, ReleasedHost } from "./released-host.js";
import { hasThreeStacks } from "./released-objects.js";

const COMMIT = "6121a6a1a";
/** The name server of `shop_web`. */
const NAME_SERVER = "10.77.0.19";
const LEDGER = "hostdir--srv--data--ledger.db";
const CACHE = "shop_cache.1--data";
/** The anonymous volume that h1 has kept for `legacy_web`. */
const KEPT = "781543a20c7823f019d5cedbc08eddf715e40535cf28b93e76e3ef655e502a8a";
const BOTH_FILES = ["-f", "compose.yaml", "-f", "compose.prod.yaml"];

/** Appends the body of each request to a file, as one line. */
const RECEIVER = `http.createServer(async (request, response) => {
  fs.appendFileSync(process.argv[1], (await request.toArray()).join("") + "\\n");
  response.end();
}).listen(9100, "127.0.0.1")`;

function images(): readonly Buffer[] {
  const { files, config } = release("shop");
  return [
    makeImage({ tags: ["postgres:17"], ...release("shop") }),
    makeImage({ tags: ["cache:1"], files: { ...files }, config: { ...config, Volumes: { "/data": {} } } }),
  ];
}

/** Runs tsctl in a project's folder. @returns its standard output */
function tsctlIn({ cluster }: ReleasedHost, folder: string, ...args: readonly string[]): string {
  // npm sets COLOR, and a variable of the shell would win over the stored one.
  const tsctl = ["env", "--unset=COLOR", "node", join(BUILD, "src/cli/main.js"), "-s", cluster.socket, ...args];
  return cluster.run(HOST, ["sh", "-c", 'cd "/srv/$0" && exec "$@"', folder, ...tsctl]);
}

function variable({ cluster }: ReleasedHost, project: string, name: string): string {
  return cluster.control(["env", "get", "-p", project, name]).trim();
}

/** Checks the records of the volumes and their backups, and brings back the data that the archive lacks. */
async function restoresVolumes(t: ExecutionContext, host: ReleasedHost): Promise<void> {
  const { cluster, archive } = host;
  t.is(await host.fetched(CACHE, "rows"), "cached\n");
  t.like(host.shown("backup", "ls").slice(1), archive.recorded("backup-ls").slice(1));
  const stateBackups = archive.recorded("state-backups");
  t.like(host.shown("backup", "ls", "--cluster").slice(-stateBackups.length), stateBackups);

  await host.untilPrints("shop_ledger", "cat /ledger.db", /^entries\n$/);
  host.inTask("shop_ledger", "sh", "-c", "echo later >>/ledger.db");
  await Promise.all([CACHE, LEDGER].map((name) => cluster.controlMeanwhile(["backup", "restore", "--force", name])));
  await host.untilPrints("shop_ledger", "cat /ledger.db", /^entries\n$/);
  await host.untilPrints("shop_cache", "cat /data/rows", /^cached\n$/);
  t.like(
    host.shown("volume", "ls").filter(({ state }) => state === "pinned"),
    [
      { name: LEDGER, holder: HOST, services: ["shop_ledger"] },
      { name: CACHE, holder: HOST, services: ["shop_cache"] },
    ],
  );
}

async function servesAsBefore(t: ExecutionContext, host: ReleasedHost): Promise<void> {
  const { cluster, archive } = host;
  const page = () => host.https("https://shop.internal/");
  await untilSeen("the route answers", page, (text) => text === "welcome\n", cluster.polling);
  t.like(host.shown("ingress", "ls"), archive.recorded("ingress-ls", ["requests", "serverErrors"]));
  t.is(host.inTask("shop_web", "sh", "-c", "cat \"$(printf '/www/caf\\351.txt')\""), "latin\n");
  t.notRegex(host.inTask("shop_cache", "cat", "/proc/mounts"), / \/proc\/sys /, "the system paths are unconfined");
  for (const port of [5432, 5433, 5434, 8081]) {
    const curl = `curl --disable --noproxy "*" --silent --max-time 2 ${cluster.host(HOST).address}:${port} || true`;
    await cluster.until(`${port} answers`, () => cluster.run(NEIGHBOUR, ["sh", "-c", curl]) === "shop\n");
  }
  await host.untilPrints("plain_client", "wget -qO- db:5432", /^shop\n$/);
}

/** Checks what `why` makes of the stored records. */
async function hasProblems(t: ExecutionContext, { cluster, archive }: ReleasedHost): Promise<void> {
  const recorded = archive.recorded("why", ["cause", "since"]);
  const why = () =>
    (JSON.parse(cluster.outcome(["why", "--format", "json"]).stdout) as readonly Row[]).filter(({ key }) =>
      recorded.some((one) => one.key === key),
    );
  const options = { ...cluster.polling, limitMs: 120_000, intervalMs: 1000 };
  t.like(
    await untilSeen("why has the recorded problems", why, ({ length }) => length === recorded.length, options),
    recorded,
  );
}

async function callsOnlyListedName(t: ExecutionContext, host: ReleasedHost): Promise<void> {
  const { cluster, archive } = host;
  cluster.run(NEIGHBOUR, ["ip", "address", "add", `${NAME_SERVER}/24`, "dev", "eth0"]);
  cluster.spawn(NEIGHBOUR, [
    ...["dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=", "--no-resolv", "--no-hosts"],
    ...["--local=/example.com/", `--host-record=pay.example.com,${NAME_SERVER}`],
  ]);
  for (const port of ["9000", "9001"]) {
    cluster.spawn(NEIGHBOUR, [`${BUILD}/busybox/bin/busybox`, "httpd", "-f", "-p", port, "-h", archive.path("data")]);
    await cluster.until(`${port} listens`, () => host.curl(`http://${NAME_SERVER}:${port}/ledger.db`) === "entries\n");
  }
  const call = (port: number): string => `timeout 2 wget -qO- pay.example.com:${port}/ledger.db || true`;
  await host.untilPrints("shop_web", call(9000), /^entries\n$/);
  t.is(host.inTask("shop_web", "sh", "-c", call(9001)), "");
}

/** Opens the port of both notification targets, which then get their unsent messages. @returns a reader of all that they have got */
async function notifies({ cluster }: ReleasedHost): Promise<() => string> {
  const file = join(cluster.directory, "messages");
  writeFileSync(file, "");
  cluster.spawn(HOST, [process.execPath, "-e", RECEIVER, file]);
  for (const name of ["chat", "ops"])
    await cluster.until(`${name} is reached`, () => cluster.outcome(["notify", "test", name]).status === 0);
  const messages = (): string => readFileSync(file, "utf8");
  const unsent = [
    /Release 2 of shop has succeeded/,
    /Release 3 of shop has failed/,
    /2 pinned volumes have no backup.*AdaptiveCard/,
  ];
  await cluster.until("the unsent messages arrive", () => unsent.every((one) => one.test(messages())));
  return messages;
}

test.serial(
  `a state directory of ${COMMIT} runs its projects with their variables, and deploys them again`,
  async (t) => {
    const host = await ReleasedHost.start(t, COMMIT, {
      images: images(),
      anonymousVolumes: [KEPT],
      projects: ["data", "laptop", "legacy", "shop"],
    });
    const { cluster, archive } = host;
    hasThreeStacks(t, host);
    t.deepEqual([variable(host, "shop", "COLOR"), variable(host, "shop", "GREETING")], ["blue", "hello"]);
    t.is(variable(host, "later", "TOKEN"), "unused");

    const values = "echo $COLOR $GREETING $MODE $PASSWORD $(cat /run/secrets/key)";
    await host.untilPrints("shop_web", values, /^red hello production second new-key\n$/);
    await restoresVolumes(t, host);
    await servesAsBefore(t, host);
    await hasProblems(t, host);
    await callsOnlyListedName(t, host);
    const messages = await notifies(host);

    // The records tell which files were used, and which values have been replaced.
    t.throws(() => tsctlIn(host, "laptop", "up", "--no-wait"), { message: /compose\.prod\.yaml/ });
    t.throws(() => tsctlIn(host, "shop", ...BOTH_FILES, "up", "--no-wait"), { message: /outdated\s+value/ });

    // Only the variable that has waited changes anything.
    const others = ["legacy_db", "legacy_web", "plain_client", "plain_db", "shop_cache", "shop_db", "shop_ledger"];
    const state = () => ({
      specs: host.shown("service", "inspect", ...others).map(({ spec }) => spec),
      tasks: others.flatMap((name) => running(cluster, name).map(({ id }) => id)),
    });
    const before = state();
    t.is(before.tasks.length, others.length);
    t.is(tsctlIn(host, "legacy", "up", "--no-wait"), "");
    t.is(
      tsctlIn(host, ".", "stack", "deploy", "--resolve-image", "never", "-c", archive.path("plain.yaml"), "plain"),
      "",
    );
    t.is(
      tsctlIn(host, "laptop", ...BOTH_FILES, "up", "--verify", "0s", "--message", "in blue"),
      "service shop_web updated\n",
    );
    await host.untilPrints("shop_web", values, /^blue hello production second new-key\n$/);
    t.deepEqual(state(), before);
    t.like(host.shown("env", "ls", "-p", "shop"), [{ name: "COLOR", isPending: false }]);
    await cluster.until("the webhook hears of the deployment", () => messages().includes("in blue"));

    cluster.control(["stack", "rollback", "--yes", "--restore-values", "--detach", "--to", "1", "shop"]);
    await host.untilPrints("shop_web", values, /^red hello production first old-key\n$/);
  },
);

test.serial(`a cluster comes back from the first backup that ${COMMIT} made of its state`, async (t) => {
  const restoredAt = "2027-01-09T14:57:00Z";
  const host = await ReleasedHost.start(t, COMMIT, { isRestored: true, restoredAt, hasEngine: false });
  const { archive } = host;
  for (const kind of ["network", "config"]) t.like(host.shown(kind, "ls"), archive.recorded(`${kind}-ls`), kind);
  const changing = ["running", "desired", "completed", "portProblems", "update"];
  t.like(host.shown("service", "ls"), archive.recorded("service-ls", changing));
  const releases = archive.recorded("stack-history", ["lostVolumes", "obstacle", "state", "converged"]);
  t.like(host.shown("stack", "history", "shop"), releases.slice(0, 2));
  t.like(host.shown("dashboard", "token", "ls"), archive.recorded("token-ls"));
  t.like(host.shown("notify", "ls"), archive.recorded("notify-ls", ["status", "reason", "waiting"]));
  t.deepEqual([variable(host, "shop", "COLOR"), variable(host, "shop", "GREETING")], ["red", "hello"]);
});
