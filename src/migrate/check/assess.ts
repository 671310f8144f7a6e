/** Observes what only this host knows, and puts the findings about a move together. It changes nothing. */
import { readFileSync } from "node:fs";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { LocalNodeService, type NodeInfoResponse } from "../../api/generated/tswarm/v1/node.js";
import { attempt } from "../../async/attempt.js";
import { openConnection } from "../../client/open-connection.js";
import type { Check } from "../../host/assessment.js";
import { DEFAULT_ENGINE_CONFIG, runningEngine } from "../../host/installed-engines.js";
import { nodeLimits } from "../../model/docker/docker-limits.js";
import { engineVersionOf } from "../../model/labels/node-labels.js";
import { TASK_LABEL } from "../../model/labels/spec-labels.js";
import { localSockets } from "../../model/nodes/local-sockets.js";
import { ANONYMOUS_NAME } from "../../model/volumes/unpinned-data.js";
import { readWorkload } from "../../model/workload.js";
import { ClientError } from "../../operations/failure.js";
import { nodeName } from "../../operations/objects.js";
import { foreignTunnel } from "../host-nat.js";
import { hostOrder, hostsOf } from "../order.js";
import { dockerUnlockKey } from "../own-manager.js";
import { type Side, type Survey, sideOf } from "../survey.js";
import { askEngine, swarmFolderOf, type ThisHost } from "../this-host.js";
import { firstReturnFindings, returnFindings } from "./back.js";
import { isNewerEngine, KNOWN_ENGINE } from "./engine-versions.js";
import { type Remark, refusal, warning } from "./findings.js";
import { ALLOW_FLAG, firewallFindings, firewallReturnFindings } from "./firewall/firewall-findings.js";
import { observeFirewall } from "./firewall/observe.js";
import { gatewayFindings } from "./gateway.js";
import { hostFindings, type Surroundings } from "./host.js";
import { type HostContainers, hostInterruptions } from "./interruptions.js";
import { objectFindings } from "./objects.js";
import { readinessFindings } from "./readiness.js";
import { holdFindings, volumeFindings } from "./volumes.js";

export { objectFindings };

/** It exceeds the daemon's own limit of 30 seconds, so that the daemon gives up first. */
const PROBE_TIMEOUT_MS = 40_000;
const OTHER_FIREWALL = `the firewall was not checked, because the check sees only the host on which it runs; on each other host, run "tsctl migrate check --this-host"`;

/**
 * Assesses the move of this host, now.
 * @param mayOpenPorts whether the operator accepts that ports open which the firewall closes today
 * @throws ClientError when its engine or daemon does not answer
 */
export async function assessHostMigration(
  survey: Survey,
  host: ThisHost,
  goal: Side,
  mayOpenPorts = false,
): Promise<readonly Remark[]> {
  const node = survey.nodes.find(({ id }) => id === host.nodeId);
  if (!node)
    throw new ClientError(
      `this host's node ${host.nodeId} is not in the cluster's list of nodes; the node may have been removed from the cluster`,
    );
  const [ofHost, containers] = await Promise.all([
    assessHost(host, goal, { survey, node }, mayOpenPorts),
    containersOf(host, survey),
  ]);
  return [...clusterFindings(survey, node, goal), ...ofHost, ...hostInterruptions(survey, node, containers)];
}

/** Assesses the moves of all hosts that have still to move, as far as this host can. @throws as {@link assessHostMigration} */
export async function assessMigration(survey: Survey, host: ThisHost, goal: Side): Promise<readonly Remark[]> {
  const order = hostOrder(survey, goal);
  if (order.length === 0) return [];
  const isWaiting = order.some(({ id }) => id === host.nodeId);
  const findings = isWaiting ? await assessHostMigration(survey, host, goal) : clusterFindings(survey, undefined, goal);
  const own = findings.filter(({ level }) => level === "interruption");
  return [
    ...findings.filter(({ level }) => level !== "interruption"),
    ...(goal === "tswarm" && hostsOf(survey).length === 1 ? await importFindings(host) : []),
    ...order
      .filter(({ id }) => goal === "tswarm" && id !== host.nodeId)
      .map((node) => warning(`host ${nodeName(node)}`, OTHER_FIREWALL)),
    ...order.flatMap((node) => (node.id === host.nodeId ? own : ofOtherHost(survey, node))),
  ];
}

/** Reads Docker's folder as the import of an only host will. Docker may be writing to it, so one failure proves nothing. */
async function importFindings(host: ThisHost): Promise<readonly Remark[]> {
  const { checkDockerState } = await import("../docker-state/takeover.js");
  const unlockKey = await dockerUnlockKey(host);
  const read = () => checkDockerState(swarmFolderOf(host), unlockKey);
  try {
    await read().catch(read);
    return [];
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return [refusal(`host ${host.engineInfo.Name}`, error.message)];
  }
}

function ofOtherHost(survey: Survey, node: Node): readonly Remark[] {
  const limits = nodeLimits(node.description).map(({ what, effect }) =>
    refusal(`host ${nodeName(node)}`, `it uses ${what}, and ${effect}; remove this setting first`),
  );
  return [...limits, ...hostInterruptions(survey, node)];
}

/** Assesses this host alone. @throws as {@link assessHostMigration} */
export async function assessHost(
  host: ThisHost,
  goal: Side,
  around?: Surroundings,
  mayOpenPorts = false,
): Promise<readonly Remark[]> {
  const checks = goal === "tswarm" && host.daemon ? await probe(host.daemon) : [];
  return [
    ...hostFindings(
      { ...host, checks, hasSwarmNftables: hasSwarmNftables(), foreignTunnel: foreignTunnel(host) },
      goal,
      around,
    ),
    ...(goal === "tswarm" ? await gatewayFindings(host) : []),
    ...(await assessFirewall(host, goal, around?.survey, mayOpenPorts)),
  ];
}

async function assessFirewall(
  host: ThisHost,
  goal: Side,
  survey: Survey | undefined,
  mayOpenPorts: boolean,
): Promise<readonly Remark[]> {
  const subject = `host ${host.engineInfo.Name}`;
  try {
    const facts = await observeFirewall(host, survey);
    return goal === "tswarm" ? firewallFindings(facts, subject, mayOpenPorts) : firewallReturnFindings(facts, subject);
  } catch (error) {
    const text = `the host's firewall cannot be checked, so the move may open ports that are closed now (${(error as Error).message})`;
    if (mayOpenPorts || goal === "docker") return [warning(subject, text)];
    return [refusal(subject, `${text}; correct that error, or move with ${ALLOW_FLAG}`)];
  }
}

/** @param moving the host that moves now; undefined when the whole migration is checked */
function clusterFindings(survey: Survey, moving: Node | undefined, goal: Side): readonly Remark[] {
  return [
    ...(goal === "tswarm"
      ? objectFindings(survey)
      : [...returnFindings(survey, moving), ...firstReturnFindings(survey)]),
    ...readinessFindings(survey, moving, goal),
    ...volumeFindings(survey, moving, goal),
    ...holdFindings(survey, moving, goal),
    ...newerEngines(survey),
  ];
}

export function newerEngines(survey: Survey): readonly Remark[] {
  const text = `its engine is newer than Docker ${KNOWN_ENGINE}, so tswarm may drop settings that Docker has added since that version`;
  return hostsOf(survey)
    .filter((node) => sideOf(node) === "docker" && isNewerEngine(engineVersionOf(node.description), KNOWN_ENGINE))
    .map((node) => warning(`host ${nodeName(node)}`, text));
}

/** The daemon runs the checks of `tsctl doctor`, since as a systemd unit it may have fewer privileges than root. */
async function probe({ controlSocket }: NodeInfoResponse): Promise<readonly Check[]> {
  const daemon = await openConnection(
    { kind: "unix", path: localSockets(controlSocket).node },
    { timeoutMs: PROBE_TIMEOUT_MS },
  );
  try {
    return (await daemon.call(LocalNodeService.probeHost, {})).checks as readonly Check[];
  } finally {
    daemon.close();
  }
}

/** The engine does not report its features. A configuration that cannot be read has none that are known. */
function hasSwarmNftables(): boolean {
  const file = runningEngine()?.configFile ?? DEFAULT_ENGINE_CONFIG;
  return attempt(() => JSON.parse(readFileSync(file, "utf8")).features?.["swarm-nftables"]) === true;
}

interface ListedContainer {
  readonly Id: string;
  readonly Names: readonly string[] | null;
  readonly Labels: Readonly<Record<string, string>> | null;
  readonly Mounts: readonly { readonly Name?: string; readonly Source?: string }[] | null;
}

const ENGINE_SOCKET = /^(?:\/var)?\/run\/docker\.sock$/;

async function containersOf({ engine }: ThisHost, { tasks }: Survey): Promise<HostContainers> {
  const listed = await askEngine<readonly ListedContainer[]>(engine, "/containers/json");
  const specs = new Map(tasks.map(({ id, spec }) => [id, spec]));
  const withImageVolumes = listed.flatMap(({ Labels, Mounts }) => {
    const taskId = Labels?.[TASK_LABEL] ?? "";
    const named = readWorkload(specs.get(taskId)).settings.mounts.map(({ source }) => source);
    return Mounts?.some(({ Name = "" }) => ANONYMOUS_NAME.test(Name) && !named.includes(Name)) ? [taskId] : [];
  });
  const nameOf = ({ Id, Names }: ListedContainer) => Names?.[0]?.slice(1) ?? Id;
  const withSocket = listed.filter(
    ({ Labels, Mounts }) => !Labels?.[TASK_LABEL] && Mounts?.some(({ Source = "" }) => ENGINE_SOCKET.test(Source)),
  );
  return {
    names: new Map(listed.map((one) => [one.Id, nameOf(one)])),
    withImageVolumes: new Set(withImageVolumes),
    withSocket: withSocket.map(nameOf),
  };
}
