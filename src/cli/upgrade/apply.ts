/** Carries out one step of an upgrade: waits until the host may restart, installs the package, and waits for its health. */
import { LocalManagerService } from "../../api/generated/tswarm/v1/manager.js";
import { sshAddress } from "../../client/socket-address.js";
import type { SshLogin } from "../../client/ssh/login.js";
import { isBeforeRelease } from "../../model/nodes/levels.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError, unlessFailed } from "../../operations/failure.js";
import { readLevel } from "../../operations/levels.js";
import { currentCluster, listServices, listTasks, readManagerStatus } from "../../operations/objects.js";
import { poll } from "../../operations/poll.js";
import type { FoundPackage } from "../../packages/find.js";
import { compareVersions, releaseOf } from "../../packages/version.js";
import { hasAutolock } from "../cluster/list.js";
import { fetchUnlockKey } from "../cluster/unlock-key.js";
import { installOnHost } from "../hosts/scripts/install.js";
import type { Invocation } from "../invocation.js";
import { LocalConnections } from "../local-connections.js";
import { announceRestart, withdrawAnnouncement } from "./announce.js";
import { type NodeFacts, operationsOn, readNodes, unlinkedNodes } from "./cluster.js";
import {
  AGENT_LOG,
  MANAGER_LOG,
  type PendingCondition,
  pendingForManager,
  pendingForNode,
  stoppedTask,
  type Workload,
} from "./health.js";
import { quorumProblem } from "./plan.js";
import { targetProblem } from "./version-rule.js";

const HEALTH_TIMEOUT_MS = 120_000;
const OPERATION_TIMEOUT_MS = 900_000;
/** A new agent registers first, and then reports the tasks that it has found. */
const STEADY_MS = 3000;

export interface HostUpgrade {
  readonly invocation: Invocation;
  /** To any manager. */
  readonly connection: Connection;
  readonly node: NodeFacts;
  readonly login: SshLogin;
  readonly version: string;
  /** Undefined for a host that is only checked. */
  readonly package: FoundPackage | undefined;
  readonly show: (text: string) => void;
}

/** @throws ClientError */
export async function upgradeHost(given: HostUpgrade): Promise<void> {
  const { invocation, connection, node, login, show } = given;
  // A manager that shows the node's new version has applied what was written after its restart.
  const own = new LocalConnections({ ...invocation.settings, socket: sshAddress([login.host]) }, [login]);
  try {
    const local = node.manager ? await own.manager() : undefined;
    if (given.package) await install(given, given.package, local);
    else await waitUntil(given, () => pendingForHealth(given, local, [node]));
    await untilDone(given, () => withdrawAnnouncement(connection, node.id));
    show(given.package ? "upgraded" : "has the version");
  } catch (error) {
    // Should this fail too, the next run or the leader does it.
    await unlessFailed(withdrawAnnouncement(connection, node.id));
    throw error;
  } finally {
    own.close();
  }
}

async function install(
  work: HostUpgrade,
  { format, path }: FoundPackage,
  local: Connection | undefined,
): Promise<void> {
  const { invocation, connection, node, login, version, show } = work;
  let nodes: readonly NodeFacts[] = [];
  const mayRestart = async (): Promise<PendingCondition | undefined> => {
    nodes = await readNodes(connection);
    const problem = quorumProblem(node, nodes);
    return problem === undefined ? undefined : { goal: "the other managers", problem };
  };
  await waitUntil(work, mayRestart);
  // A manager's restart may end the links of all agents. The next restart waits for those that have one now.
  const others = node.manager
    ? nodes.filter(({ id, isReady, isDocker }) => id !== node.id && isReady && !isDocker)
    : [];
  const unlinked = await unlinkedNodes(connection, others);
  const linked = others.filter((one) => !unlinked.includes(one));
  if (local) await passLeadership(work, local, nodes, linked);
  await waitUntil(work, () => pendingForOperation(work), OPERATION_TIMEOUT_MS);
  const isDowngrade = isBeforeRelease(version, releaseOf(node.version));
  await untilDone(work, () => announceRestart(connection, node.id, isDowngrade, show));
  // The level may have risen since the plan was made. From the announcement of a downgrade on, it cannot.
  await untilDone(work, async () => {
    const problem = targetProblem(version, await readLevel(connection));
    if (problem !== undefined) throw new FinalError(problem);
  });
  await waitUntil(work, mayRestart);

  const before = await readWorkload(connection, node);
  const isLocking = local && hasAutolock(await currentCluster(connection));
  const unlockKey = isLocking ? await fetchUnlockKey(connection) : undefined;
  await installOnHost(login, { format, file: path, unlockKey, onStep: show });

  let healthySinceMs: number | undefined;
  await waitUntil(work, async () => {
    const since = healthySinceMs ?? invocation.terminal.now();
    healthySinceMs = undefined;
    const pending = await pendingForHealth(work, local, [node, ...linked]);
    if (pending) return pending;
    healthySinceMs = since;
    const problem = stoppedTask(before, await readWorkload(connection, node), Date.now());
    if (problem !== undefined) throw new FinalError(problem);
    if (invocation.terminal.now() - since >= STEADY_MS) return undefined;
    return { goal: "the reports of its tasks", problem: `the node does not stay healthy; ${AGENT_LOG}` };
  });
}

/** Waiting does not undo it. */
class FinalError extends ClientError {}

/** Lets a manager that has the version lead before the leader restarts, so that the leadership changes only once. */
async function passLeadership(
  work: HostUpgrade,
  local: Connection,
  nodes: readonly NodeFacts[],
  linked: readonly NodeFacts[],
): Promise<void> {
  const next = nodes.find(
    ({ manager, version }) => manager === "reachable" && compareVersions(version, work.version) === 0,
  );
  if (!next || nodes.find(({ manager }) => manager === "leader")?.id !== work.node.id) return;
  work.show(`making ${next.name} the leader`);
  // Should it fail, the manager passes its leadership on when it stops.
  await unlessFailed(local.call(LocalManagerService.transferLeadership, { nodeId: next.id }));
  await waitUntil(work, () => pendingForLinks(work, work.node.isReady ? [work.node, ...linked] : linked));
}

async function pendingForOperation({ connection, node }: HostUpgrade): Promise<PendingCondition | undefined> {
  const [goal] = await operationsOn(connection, node.id);
  if (goal === undefined) return undefined;
  return {
    goal,
    problem: `${goal} is still running, and would fail if the upgrade restarted tswarmd now; wait for that operation to end, or cancel the operation`,
  };
}

async function pendingForHealth(
  work: HostUpgrade,
  local: Connection | undefined,
  linked: readonly NodeFacts[],
): Promise<PendingCondition | undefined> {
  const { connection, node, version } = work;
  try {
    const pending = local && pendingForManager(await readManagerStatus(local));
    if (pending) return pending;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return { goal: "its manager", problem: `the host's manager does not answer (${error.message}); ${MANAGER_LOG}` };
  }
  const now = (await readNodes(local ?? connection)).find(({ id }) => id === node.id);
  return pendingForNode(node, now, version) ?? pendingForLinks(work, linked);
}

async function pendingForLinks(
  { connection }: HostUpgrade,
  nodes: readonly NodeFacts[],
): Promise<PendingCondition | undefined> {
  const [node] = await unlinkedNodes(connection, nodes);
  if (!node) return undefined;
  return {
    goal: `the agent of ${node.name}`,
    problem: `the agent of ${node.name} is not connected to the leader; on ${node.name}, run "journalctl -u tswarmd"`,
  };
}

async function readWorkload(connection: Connection, { id }: NodeFacts): Promise<Workload> {
  const tasks = await listTasks(connection, { nodeIds: [id] });
  return { tasks, services: await listServices(connection) };
}

/** Repeats a call until the managers have answered it. @throws ClientError */
function untilDone(work: HostUpgrade, change: () => Promise<void>): Promise<void> {
  return waitUntil(work, () => change().then(() => undefined));
}

/** Polls until nothing is unmet. Calls fail while a manager restarts, so a failure is one more reason to wait. @throws ClientError */
async function waitUntil(
  { invocation: { terminal, settings }, show }: HostUpgrade,
  check: () => Promise<PendingCondition | undefined>,
  limitMs = HEALTH_TIMEOUT_MS,
): Promise<void> {
  // A short --timeout must leave time for the host to stay healthy.
  const waitTimeoutMs = settings.waitTimeoutMs === undefined ? limitMs : settings.waitTimeoutMs + STEADY_MS;
  let pending: PendingCondition | undefined;
  await poll({ now: () => terminal.now(), signal: new AbortController().signal, waitTimeoutMs }, async () => {
    pending = await check().catch((error: unknown) => {
      if (!(error instanceof ClientError) || error instanceof FinalError) throw error;
      return { goal: "the managers", problem: error.message };
    });
    if (!pending) return true;
    show(`waiting for ${pending.goal}`);
    return undefined;
  });
  if (pending) throw new ClientError(pending.problem);
}
