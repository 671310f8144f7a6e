/**
 * Joins the diagnosis of `tsctl why`, the steps of `tsctl net check CLIENT PORT` and the state of the kernels into one
 * list of faults. Evidence that is missing is a fault too. The module is pure.
 */
import { isDrifted, nodeError } from "../../../diagnosis/network/drift-counts.js";
import { scopeTest } from "../../../diagnosis/network/drift-problems.js";
import { agentCommand } from "../../../diagnosis/nodes/node-problems.js";
import { INGRESS } from "../../../diagnosis/sources/ingress.js";
import { readable } from "../../../diagnosis/wording.js";
import { about, say } from "../../../model/findings/finding.js";
import { counted } from "../../../model/text/format.js";
import { nameList } from "../../../operations/name-list.js";
import { serviceName } from "../../../operations/objects.js";
import { BACKEND, NETWORK, PORT, run, TUNNEL } from "../path/hops.js";
import type { Backend } from "./backends.js";
import { type Evidence, isEnteredFromOutside } from "./evidence.js";
import { explains, type Fault, faultOf, worstFirst } from "./fault.js";
import type { EntryPaths } from "./paths.js";
import { portFaults } from "./port-faults.js";
import { problemFaults } from "./problem-faults.js";
import { isMeantToRest, serviceFault } from "./service-faults.js";

const NODE = about("node");

/** What the other parts of the overview have found. */
interface Parts {
  /** The nodes that connections to the subject may pass. */
  readonly nodeIds: ReadonlySet<string>;
  readonly paths: readonly EntryPaths[];
  readonly backends: readonly Backend[];
}

/** @returns the worst first */
export function faultsOf(evidence: Evidence, parts: Parts): readonly Fault[] {
  const faults = [...problemFaults(evidence, parts.nodeIds)];
  /** Each source adds only what those before it do not account for. */
  const add = (more: readonly Fault[]): void => {
    const news = more.flatMap((fault) => {
      const isNew = (nodeId: string): boolean => !faults.some((one) => explains(one, fault, nodeId));
      const nodeIds = fault.nodeIds.filter(isNew);
      return nodeIds.length > 0 || (fault.nodeIds.length === 0 && isNew("")) ? { ...fault, nodeIds } : [];
    });
    faults.push(...news);
  };
  add(silentNodes(evidence, parts));
  add(evidence.services.flatMap((service) => serviceFault(evidence, service) ?? []));
  add(driftFaults(evidence));
  const active = evidence.services.filter((service) => !isMeantToRest(evidence, service));
  add(active.flatMap((service) => portFaults(service, evidence.ports.get(service.id) ?? [])));
  add(unreachableBackends(parts));
  add(emptyBalancers(parts));
  add(unfollowedPorts(evidence));
  add(unreadRoutes(evidence));
  if (parts.nodeIds.size === 0 && evidence.subject.kind === "network")
    faults.push(faultOf(NETWORK.note("unused", "no task runs on it"), {}));
  return worstFirst(faults);
}

function silentNodes({ snapshot, observations, survey }: Evidence, { nodeIds }: Parts): readonly Fault[] {
  const silent = [...snapshot.nodes.values()].flatMap((node) => {
    const observation = observations.find(({ nodeId }) => nodeId === node.id);
    const error = observation ? nodeError(observation) : "it was not asked";
    if (error) {
      const finding = NODE.unknown("silent", "the node does not answer", { command: agentCommand(node) });
      return { finding, id: node.id, reason: error };
    }
    const reply = snapshot.reports.get(node.id);
    const unread = survey.unread.find(({ task, isNodeSilent }) => isNodeSilent && task.nodeId === node.id);
    const reason = reply && "problem" in reply ? reply.problem : unread?.reason;
    if (reason === undefined || !nodeIds.has(node.id)) return [];
    return { finding: NODE.unknown("unread", "the node was not checked", run("net check")), id: node.id, reason };
  });
  return [...Map.groupBy(silent, ({ reason }) => reason)].map(([reason, alike]) =>
    faultOf(alike[0]!.finding, { nodeIds: alike.map(({ id }) => id), cause: readable(snapshot, reason) }),
  );
}

/** A node takes a task out of rotation before the leader names the tunnel. */
function unreachableBackends({ backends }: Parts): readonly Fault[] {
  const lost = backends.filter(({ unreachableFrom }) => unreachableFrom.length > 0);
  if (lost.length === 0) return [];
  const found = say`the tunnel to ${nameList(lost.map(({ task }) => task))} does not work`;
  const nodeIds = [...new Set(lost.flatMap(({ unreachableFrom }) => unreachableFrom))];
  return [faultOf(TUNNEL.error("unreachable", found, run("net check")), { nodeIds })];
}

function emptyBalancers({ paths, backends }: Parts): readonly Fault[] {
  const served = new Set(backends.flatMap(({ service, isServing }) => (isServing ? service : [])));
  const empty = paths.flatMap(({ entry: { service }, paths: some }) =>
    some.flatMap(({ path, nodeIds }) =>
      path.kind === "no-backend" && served.has(service) ? { service, nodeIds } : [],
    ),
  );
  return [...Map.groupBy(empty, ({ service }) => service)].map(([service, alike]) =>
    faultOf(BACKEND.error("not-balanced", "the load balancer has no backend", run("why", service)), {
      service,
      nodeIds: [...new Set(alike.flatMap(({ nodeIds }) => nodeIds))],
    }),
  );
}

/** Firewalls are among the problems, and a load balancer that lacks an algorithm still balances. */
function driftFaults({ snapshot, subject, observations }: Evidence): readonly Fault[] {
  const concerns = scopeTest(snapshot, subject.kind === "service" ? { serviceId: subject.id } : {});
  const drifted = observations.flatMap(({ nodeId, result }) =>
    (result?.items ?? [])
      .filter((item) => isDrifted(item) && concerns(item))
      .filter(({ kind, place }) => kind !== "firewall" && !(kind === "load-balancer" && place === "host"))
      .map(() => nodeId),
  );
  if (drifted.length === 0) return [];
  const found = say`${counted(drifted.length, "kernel object")} drifted`;
  const finding = about("kernel").unknown("drift", found, run("net inspect --tables", subject.name));
  return [faultOf(finding, { nodeIds: [...new Set(drifted)], cause: "nodes repair most drift within seconds" })];
}

function unfollowedPorts({ services, ports }: Evidence): readonly Fault[] {
  const left = services.filter(({ id }) => !ports.has(id)).map(serviceName);
  if (left.length === 0) return [];
  const found = say`the ports of ${nameList(left)} were not checked`;
  return [faultOf(PORT.unknown("too-many", found, run("net inspect", left[0]!)), {})];
}

function unreadRoutes({ snapshot, subject }: Evidence): readonly Fault[] {
  const target = subject.kind === "service" ? { kind: subject.kind, id: subject.id } : undefined;
  const gap = isEnteredFromOutside(snapshot, subject) && INGRESS.gap?.(snapshot, target);
  if (!gap) return [];
  const finding = about("proxy").unknown("unread", "its routes were not checked", run("ingress ls"));
  return [faultOf(finding, { cause: gap.reason })];
}
