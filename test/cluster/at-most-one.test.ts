/**
 * Tests the label tswarm.at-most-one=true on services without a volume. Each has a twin without the label on the same node, whose second instance shows
 * that the fault is long enough for a replacement.
 */
import { join } from "node:path";
import test from "ava";
import { type Runtime, Witness, witnessImage } from "../../scripts/database/witness.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { IS_SOAK } from "../soak.js";
import { causeFault } from "./database/faults.js";
import type { FaultKind } from "./database/sequence.js";
import { heartbeatSeconds, type TaskRow } from "./with-cluster.js";

const MANAGER = "host1";
/** An engine is given up only after a minute, so a run of this file outside of `npm run soak` leaves the engines out. */
const HOSTS = [MANAGER, "frozen", "unheard", ...(IS_SOAK ? ["engine"] : [])];
const LIMIT_MS = 180_000;

let cluster: Cluster;

test.before("one manager, and a node for each fault", async (t) => {
  t.timeout(600_000);
  cluster = await Cluster.start({
    tag: `o${process.pid % 10000}`,
    hosts: HOSTS,
    timeoutMs: LIMIT_MS,
    daemonArguments: ["--heartbeat-period", String(heartbeatSeconds())],
    ...(IS_SOAK ? { engines: {} } : {}),
  });
  await cluster.engines.load(witnessImage());
});

test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster?.logs());
});

test.after.always("stop the cluster", async (t) => {
  t.timeout(300_000);
  await cluster?.remove();
});

async function tsctl(...args: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await cluster.outcomeMeanwhile(args);
  if (status !== 0) throw new Error(`tsctl ${args.join(" ")} ended with status ${status}: ${stderr}`);
  return stdout;
}

/** The tests run side by side, and two changes of one node at once would conflict. */
let labelling: Promise<unknown> = Promise.resolve();

/** Lets the services of a host's test run on a node. */
function admit(host: string, node: string): Promise<unknown> {
  labelling = labelling.then(() => tsctl("node", "update", "--label-add", `${host}=yes`, node));
  return labelling;
}

/** Starts a guarded service and its twin on a host. Their replacements may run on the manager's node. */
async function startTwins(host: string, runtime: Runtime): Promise<Record<"guarded" | "twin", Witness>> {
  await admit(host, host);
  const create = async (name: string, ...flags: readonly string[]) => {
    const witness = new Witness(join(cluster.directory, name));
    await tsctl(
      ...["service", "create", "--name", name, "--constraint", `node.labels.${host}==yes`, "--verify", "0s"],
      ...["--restart-delay", "100ms", "--stop-grace-period", "1s", ...flags],
      ...witness.serviceArguments(runtime, 1, ["sleep", "1000000"]),
    );
    await cluster.until(`${name} starts`, () => witness.starts.length > 0);
    return witness;
  };
  const guarded = await create(`${host}-guarded`, "--label", "tswarm.at-most-one=true");
  const twin = await create(`${host}-twin`);
  await admit(host, MANAGER);
  return { guarded, twin };
}

/** Waits until the twin has two instances, and the guarded service says why it has not. */
async function untilReplaced(host: string, twin: Witness): Promise<void> {
  await cluster.until("the twin has a second instance", () => twin.starts.some(({ overlaps }) => overlaps));
  await cluster.until("the guarded task says what it waits for", async () => {
    const tasks = JSON.parse(await tsctl("service", "ps", `${host}-guarded`, "--format", "json")) as TaskRow[];
    return tasks.some(({ desiredState, error }) => desiredState !== "shutdown" && error.includes(host));
  });
}

function cause(kind: FaultKind, host: string): ReturnType<typeof causeFault> {
  return causeFault(kind, { cluster, host, hasEngine: IS_SOAK, database: { servers: [] } });
}

test("while an agent is frozen its task is not replaced, and afterwards the service has one instance", async (t) => {
  t.timeout(900_000);
  const { guarded, twin } = await startTwins("frozen", "process");
  const repair = await cause("freeze agent", "frozen");
  try {
    await untilReplaced("frozen", twin);
    // An update starts nothing either, even with start-first.
    await tsctl(
      "service",
      "update",
      "--detach",
      "--update-order",
      "start-first",
      "--env-add",
      "RELEASE=2",
      "frozen-guarded",
    );
    t.is(guarded.starts.length, 1);
  } finally {
    await repair();
  }
  await cluster.until("the new release starts", () => guarded.starts.at(-1)?.release === 2);
  t.deepEqual(
    guarded.starts.filter(({ overlaps }) => overlaps),
    [],
  );
});

test("in a one-way partition a task is not replaced, until the operator removes its node", async (t) => {
  t.timeout(900_000);
  const { guarded, twin } = await startTwins("unheard", "process");
  cluster.drop("unheard", MANAGER);
  await untilReplaced("unheard", twin);
  await cluster.powerOff("unheard");
  t.is(guarded.starts.length, 1);
  await tsctl("node", "rm", "--force", "unheard");
  await cluster.until("the replacement starts", () => guarded.starts.length > 1);
  t.like(guarded.starts[1], { node: MANAGER, overlaps: false });
});

if (IS_SOAK) {
  test("while an engine is dead an update does not replace its container", async (t) => {
    t.timeout(900_000);
    const { guarded, twin } = await startTwins("engine", "container");
    const repair = await cause("kill engine", "engine");
    for (const name of ["engine-guarded", "engine-twin"]) {
      await tsctl("service", "update", "--detach", "--env-add", "RELEASE=2", name);
    }
    await untilReplaced("engine", twin);
    t.is(guarded.starts.length, 1);
    await repair();
    await cluster.until("the new release starts", () => guarded.starts.at(-1)?.release === 2);
    t.false(guarded.starts.some(({ overlaps }) => overlaps));
  });
}
