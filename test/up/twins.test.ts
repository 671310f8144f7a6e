/**
 * Plays the same habits on two copies of a project, one under the real Compose and one under tsctl on two nodes. After
 * each step they serve the same, unless tsctl has said why not, and tsctl's copy has every row of the other. Needs
 * root.
 */
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { until } from "../../scripts/fabric/poll.js";
import { sharedCluster } from "../cluster/shared-cluster.js";
import { seedsIn } from "../seed-ranges.js";
import { FIRST_EDITS, PLACES, projectImages, SERVICES, SQLITE_PLACE } from "./twins/project.js";
import { ALL_FILES, type Command, type Crash, drawStory, type PowerCut } from "./twins/story.js";
import { type Served, Twin } from "./twins/twin.js";

const HOSTS = ["host1", "host2"];
const withCluster = sharedCluster("tw", { hosts: HOSTS, clients: ["client"], engines: {}, timeoutMs: 180_000 });

/** Compose, and `tsctl start`, end before the programs listen. */
const SETTLING = { limitMs: 90_000, intervalMs: 250 };

/** The row that is written before a takeover. */
const TAKEN_ROW = "old";

interface Play {
  readonly t: ExecutionContext;
  readonly cluster: Cluster;
  readonly ours: Twin;
  readonly theirs: Twin;
  /** The names of the values whose difference tsctl has explained, and that have not been the same since. */
  readonly explained: Set<string>;
  /** The rows that were committed to SQLite. Compose loses them with the container, and tsctl must not. */
  readonly commits: string[];
  /** Each place and row that Compose's twin has served. */
  readonly compared: Set<string>;
}

/** Returns what differs without an explanation, and each row that only Compose's twin has. */
function faultsOf(ours: Served, theirs: Served, explained: ReadonlySet<string>): readonly string[] {
  return [...new Set([...ours.keys(), ...theirs.keys()])].flatMap((name) => {
    const [our, their] = [ours.get(name), theirs.get(name)];
    if (!PLACES.includes(name)) {
      return our === their || explained.has(name) ? [] : [`${name} is ${our}, but ${their} under Compose`];
    }
    // The missing version tells of a service that does not answer.
    if (our === undefined || !their) return [];
    // A takeover creates new containers.
    const expected = their.split(" ").filter((row) => row !== TAKEN_ROW || !name.endsWith("-container"));
    const lost = expected.filter((row) => !our.split(" ").includes(row));
    return lost.map((row) => `${name} has lost ${row}`);
  });
}

/** Waits until each service that Compose runs answers, and returns those services. */
async function runningUnderCompose({ theirs }: Play): Promise<readonly (typeof SERVICES)[number][]> {
  const { text } = await theirs.compose(`${ALL_FILES} ps --services --status running`);
  const running = SERVICES.filter((service) => text.split("\n").includes(service));
  const answers = async () => {
    const served = await theirs.served();
    return running.every((service) => served.has(`${service}-version`));
  };
  await until("Compose's services answer", answers, SETTLING);
  return running;
}

/** Compares the twins, and then adds a row to each service that both run. */
async function compare(play: Play, row: string): Promise<void> {
  const { t, ours, theirs, explained, commits, compared } = play;
  const running = await runningUnderCompose(play);
  const expected = await theirs.served();
  let served: Served = new Map();
  const agree = async () => {
    served = await ours.served();
    return faultsOf(served, expected, explained).length === 0;
  };
  // The assertion below says what differs.
  await until("the twins agree", agree, SETTLING).catch(() => undefined);
  t.deepEqual(faultsOf(served, expected, explained), []);
  if (served.has(SQLITE_PLACE)) t.is(served.get(SQLITE_PLACE), commits.join(" "));
  for (const place of PLACES.filter((one) => served.has(one))) {
    for (const one of expected.get(place)?.match(/\S+/g) ?? []) compared.add(`${place} ${one}`);
  }
  for (const [name, value] of served) if (expected.get(name) === value) explained.delete(name);
  for (const service of running.filter((one) => served.has(`${one}-version`))) {
    for (const twin of [ours, theirs]) t.false((await twin.visit(service, `add?${row}`)).hasFailed);
    if (service === "db") commits.push(row);
  }
}

async function runCommand(play: Play, { edits, line, refusal }: Command): Promise<void> {
  const { t, ours, theirs, explained } = play;
  for (const twin of [ours, theirs]) twin.write(edits);
  const [our, their] = await Promise.all([ours.tsctl(line), theirs.compose(line)]);
  t.log(`$ tsctl ${line}\n${our.text}`);
  t.false(their.hasFailed, their.text);
  t.is(our.hasFailed, refusal !== undefined);
  if (!refusal) return;
  t.regex(our.text, refusal);
  await runningUnderCompose(play);
  for (const name of (await theirs.served()).keys()) explained.add(name);
}

async function crash({ t, ours, theirs }: Play, { crashes: service }: Crash): Promise<void> {
  t.log(`a crash of ${service}`);
  for (const twin of [ours, theirs]) await twin.visit(service, "crash");
  await until("Compose has restarted it", async () => (await theirs.served()).has(`${service}-version`), SETTLING);
}

async function cutPower({ t, cluster, ours, theirs }: Play, { hosts }: PowerCut): Promise<void> {
  t.log(`a power cut of ${hosts.join(" and ")}`);
  // The caches may be on different hosts, and neither twin can keep what is only in memory.
  for (const twin of [ours, theirs]) await twin.visit("cache", "save");
  await Promise.all(hosts.map((host) => cluster.powerOff(host)));
  if (!hosts.includes("host1")) {
    await cluster.until("the node is down", () => /Down/.test(cluster.outcome(["node", "ls"]).stdout));
  }
  for (const host of hosts) cluster.heal(host);
  await Promise.all(hosts.map((host) => cluster.engines.of(host).restart()));
  for (const host of hosts) await cluster.startDaemon(host);
  const ready = () => cluster.outcome(["node", "ls"]).stdout.match(/Ready.*docker/g)?.length;
  await cluster.until("all nodes run containers", () => ready() === HOSTS.length);
}

for (const seed of seedsIn("TWIN_SEEDS", "1-2")) {
  const isTakenOver = seed % 2 === 0;
  test.serial(`story ${seed}: a ${isTakenOver ? "taken-over" : "new"} project behaves as its twin`, async (t) => {
    await withCluster(t, async (cluster) => {
      await cluster.engines.load(projectImages());
      const firstPort = 10_000 + (seed % 1000) * 10;
      const ours = new Twin(cluster, `ours${seed}`, firstPort);
      const theirs = new Twin(cluster, `theirs${seed}`, firstPort + 5);
      const play: Play = { t, cluster, ours, theirs, explained: new Set(), commits: [], compared: new Set() };
      const first = { edits: FIRST_EDITS, line: `${ALL_FILES} up -d` };
      if (isTakenOver) {
        for (const twin of [ours, theirs]) {
          twin.write(FIRST_EDITS);
          t.false((await twin.compose(first.line)).hasFailed);
        }
        await compare(play, TAKEN_ROW);
        const takeover = await ours.tsctl(`${first.line} --take-over`);
        t.false(takeover.hasFailed, takeover.text);
      }
      for (const [index, step] of [first, ...drawStory(seed)].entries()) {
        t.timeout(1_200_000);
        if ("hosts" in step) await cutPower(play, step);
        else if ("crashes" in step) await crash(play, step);
        else await runCommand(play, step);
        await compare(play, `row${index}`);
      }
      t.log(`compared ${play.compared.size} rows of Compose's twin, and ${play.commits.length} commits to SQLite`);
      await runCommand(play, { edits: FIRST_EDITS, line: `${ALL_FILES} down` });
    });
  });
}
