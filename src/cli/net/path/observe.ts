/** Has the nodes make a caller's connection, and collects what they know about its way. */
import { isIP, isIPv4 } from "node:net";
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  ConnectionCheckService,
  ConnectResult_Outcome as Outcome,
} from "../../../api/generated/tswarm/v1/connection_check.js";
import type { TaskSample } from "../../../api/generated/tswarm/v1/task_traffic.js";
import { outerAddress } from "../../../model/labels/node-labels.js";
import { canonicalIp } from "../../../model/network/address.js";
import { DEFAULT_DATA_PATH_PORT } from "../../../model/network/data-path.js";
import { engineHosts } from "../../../model/network/extra-hosts.js";
import { readWorkload } from "../../../model/workload.js";
import type { Connection } from "../../../operations/connection.js";
import { unlessFailed } from "../../../operations/failure.js";
import { listClusters } from "../../../operations/objects.js";
import { askForReports } from "../../../operations/snapshot/node-reports.js";
import { observeKernels } from "../cluster-facts.js";
import { askAboutList } from "./ask-list.js";
import { followToNodes } from "./called-nodes.js";
import { type Evidence, isConnected, isLost } from "./evidence.js";
import {
  addressesOn,
  type Backend,
  callerNetworks,
  connectTargets,
  expectedAddresses,
  isLoopback,
  MAX_ADDRESSES,
  type Question,
  runningTasks,
  targetOf,
  triedBackends,
  visibleHolders,
} from "./plan.js";
import { sampleTasks } from "./sample-tasks.js";

const CALL_TIMEOUT_MS = 20_000;
/** How long a task whose backlog has overflowed before is watched for more of that. */
const WATCH_MS = 300;
const DISCARD_PORT = 9;

/** @throws ClientError when the caller's node cannot be asked */
export async function observe(connection: Connection, question: Question): Promise<Evidence> {
  const { snapshot, task, to } = question;
  const from = task && { nodeId: task.nodeId, taskId: task.id };
  const resolved =
    from && isIP(to.host) === 0
      ? await connection.call(ConnectionCheckService.resolve, { ...from, name: to.host }, CALL_TIMEOUT_MS)
      : undefined;
  const addresses = (resolved?.addresses ?? knownAddresses(question)).map(canonicalIp).filter(Boolean);
  const target = targetOf(question, addresses, callerNetworks(question));
  const backends = triedBackends(target);
  const services = [...target.services, ...visibleHolders(question).map(({ service }) => service)];
  const idle =
    backends.length > 0 ? [] : services.flatMap((one) => runningTasks(snapshot, one)).slice(0, MAX_ADDRESSES);
  const own = task && addresses.some(isLoopback) ? [task] : [];
  const listening = [...new Set([...backends.map((one) => one.task), ...idle, ...own])];
  // The sockets are read first, because the check's own connections wait in their backlogs too.
  const samples = await sampleTasks(connection, snapshot, listening);
  const targets = connectTargets(question, target);
  const called = [...snapshot.nodes.values()].filter((node) => target.others.includes(outerAddress(node)));
  const hosts = [...(task ? [task] : []), ...listening].flatMap(({ nodeId }) => snapshot.nodes.get(nodeId) ?? []);
  const nodes = new Set([...hosts, ...called]);
  const startMs = performance.now();
  const [connected, reports] = await Promise.all([
    from && targets.length > 0
      ? connection.call(ConnectionCheckService.connect, { ...from, port: to.port, targets }, CALL_TIMEOUT_MS)
      : undefined,
    askForReports(connection, nodes),
  ]);
  const results = new Map(connected?.results.map((result, at) => [targets[at]!.address, result]));
  const silent = backends.filter(({ address }) => results.get(address)?.outcome === Outcome.SILENT);
  const overflows = (read: ReadonlyMap<string, TaskSample>, { id }: Task) => read.get(id)?.totals?.overflows ?? 0;
  const suspects = listening.filter((one) => overflows(samples, one) > 0 || silent.some((other) => other.task === one));
  const isAnyLost = [...results.values()].some((one) => isLost(one) && one.outcome !== Outcome.NO_ROUTE);
  const answering = silent.filter(({ address }) => results.get(address)!.answersOtherPort);
  const failed = target.others.filter((address) => results.has(address) && !isConnected(results.get(address)));
  const [later, lostBack, atNodes, ofList, kernels, clusters] = await Promise.all([
    sampleTasks(connection, snapshot, suspects, { listenMs: WATCH_MS }),
    losingBack(connection, task, answering),
    followToNodes(connection, question, failed),
    askAboutList(connection, question, failed, startMs),
    isAnyLost ? observeKernels(connection) : undefined,
    isAnyLost ? listClusters(connection) : [],
  ]);
  const overflowing = suspects.filter(
    (one) => overflows(later, one) > overflows(samples, one) || (later.get(one.id)?.recent?.overflows ?? 0) > 0,
  );
  return {
    ...question,
    snapshot: { ...snapshot, reports },
    resolved,
    addresses,
    target,
    results,
    isConntrackFull: (connected ?? resolved)?.isConntrackFull ?? false,
    samples,
    overflowing: new Set(overflowing.map(({ id }) => id)),
    lostBack,
    atNodes,
    ofList,
    observations: kernels && "nodes" in kernels ? kernels.nodes : [],
    unobserved: kernels && "missing" in kernels ? kernels.missing : undefined,
    dataPathPort: clusters[0]?.VXLANUDPPort || DEFAULT_DATA_PATH_PORT,
  };
}

/** Returns the addresses that are known without a look-up. */
function knownAddresses(question: Question): readonly string[] {
  const { host } = question.to;
  if (isIP(host) !== 0) return [host];
  const extra = engineHosts(["127.0.0.1 localhost", ...readWorkload(question.service?.spec?.task).settings.hosts]);
  const listed = extra.flatMap((line) => (line.startsWith(`${host}:`) ? line.slice(host.length + 1) : []));
  const { addr = "" } = [...question.snapshot.nodes.values()][0]?.status ?? {};
  return listed.length > 0 ? listed.map((one) => (isIP(one) === 0 ? addr : one)) : expectedAddresses(question);
}

/** A node that spoils TCP checksums loses its SYN-ACKs, but not its resets. Its SYNs are lost too, which tells it from a rule in a task. */
async function losingBack(connection: Connection, caller: Task | undefined, backends: readonly Backend[]) {
  const lost = new Set<string>();
  const tries = [...Map.groupBy(backends, ({ task }) => task.nodeId)].map(async ([nodeId, [backend]]) => {
    const address = caller && nodeId !== caller.nodeId && addressesOn(caller, backend!.network).find(isIPv4);
    if (!address) return;
    const targets = [{ address, echoAddress: "", triesOtherPort: false }];
    const request = { nodeId, taskId: backend!.task.id, port: DISCARD_PORT, targets };
    const answer = await unlessFailed(connection.call(ConnectionCheckService.connect, request, CALL_TIMEOUT_MS));
    if (answer?.results[0]?.outcome === Outcome.SILENT) lost.add(request.taskId);
  });
  await Promise.all(tries);
  return lost;
}
