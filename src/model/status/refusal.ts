/**
 * Why the cluster does not start a task: the scheduler finds no node, a volume or another task holds it back, or the
 * allocator lacks something. A task's status has it as data in its report, and as a sentence in its error or message.
 * A stored status may have only the sentence, so the words must not change. The module is pure.
 */
import { type Field, oneOf, optional, TEXT, type ValueOf } from "./sentence-table.js";

/** The first rows have the names of the scheduler's filters. */
const REASON = oneOf(
  {
    ready: "not available for new tasks",
    rehearsal: "cannot be confined",
    resources: "insufficient resources",
    "host access": "host access disabled",
    Docker: "needs tswarm, but Docker runs",
    plugins: "missing plugin",
    IPv6: "IPv6 networks not supported",
    encryption: "encrypted networks not supported",
    constraints: "scheduling constraints not satisfied",
    platform: "unsupported platform",
    "ingress proxy": "ports 80 and 443 used by the ingress proxy",
    "host ports": "host-mode port already in use",
    "maximum replicas": "max replicas per node limit exceed",
    removed: "its node was removed",
    volume: "volume {volume} needs another node",
    other: "{text}",
  },
  { text: TEXT },
);

/** What speaks against a node, or against a number of them. Among sidecars, it names the service that is refused. */
export type Objection = ValueOf<typeof REASON> & { readonly nodes?: number; readonly service?: string };
export type FilterName = Exclude<Objection["kind"], "removed" | "volume" | "other">;

const OBJECTION: Field<Objection> = {
  pattern: "[^()]*",
  read(text) {
    const [, service, before, reason, after] = /^(?:(\S+): )?(?:(\d+) nodes? )?(.*?)(?: on (\d+) nodes?)?$/s.exec(
      text,
    )!;
    const nodes = before ?? after;
    return { ...REASON.read(reason!), ...(nodes && { nodes: Number(nodes) }), ...(service && { service }) };
  },
  write: writeObjection,
};

const OBJECTIONS: Field<readonly Objection[]> = {
  pattern: OBJECTION.pattern,
  read: (text) => (text === "" ? [] : text.split("; ").map(OBJECTION.read)),
  write: (all) => all.map(writeObjection).join("; "),
};

/** What would help, whichever node was asked. */
const ADVICE = oneOf(
  { "no-runtime": "no node runs {text}", "not-allowed": "no node allows {text}", other: "{text}" },
  { text: TEXT },
);
export type Advice = ValueOf<typeof ADVICE>;

/** `text` says what helps. The last two rows take the other holds of a volume or a task, also those that a node reports. */
const HOLD = oneOf(
  {
    "node-removed": "volume {volume} is on node {node}, which was removed: {text}",
    stranded: "volume {volume} is on node {node}, which {text}",
    directory: "directory {volume} has the service's files on node {node}, which {text}",
    unchecked: "volume {volume} has not been checked on node {node} since the cluster was restored: {text}",
    leftover: "volume {volume} on node {node} may be a leftover with other data than the restored cluster had: {text}",
    split: "volume {volume} and volume {otherVolume} are on different nodes: {text}",
    moving: "volume {volume} is moving to node {target}: the task starts when the last changes are copied",
    backup: "volume {volume} is being backed up: the task starts when the last changes are copied",
    restore: "volume {volume} is being restored: the task starts when the data is in place",
    writer: "volume {volume} is still in use on node {node}: waits for task {taskId} to stop; {text}",
    rival:
      "volume {volume} takes one server at a time, and {service} has it on node {node}: waits for task {taskId} to stop{remedy}",
    predecessor: "waits for task {taskId} to stop",
    "lost-predecessor": "waits for task {taskId} to stop on node {node}, which {text}",
    namesake: "waits for task {taskId} of the removed service of this name to stop on node {node}: {text}",
    container: "waits up to 60 s for node {node}, which has the replica's container",
    volume: "volume {volume} {text}",
    task: "waits for task {taskId} {text}",
  },
  // A directory of a host is named by its path, which may have spaces.
  { volume: { ...TEXT, pattern: String.raw`(?:\S*?|/[^:;]*?)` }, text: TEXT, remedy: optional("; ", TEXT) },
);
export type Hold = ValueOf<typeof HOLD>;

const REFUSAL = oneOf(
  {
    "no-node": "no suitable node{objections}{advice}",
    "no-node-with-sidecars": "no suitable node for the task with its sidecars{objections}",
    misfit: "does not fit beside {owner} on node {node}{objection}",
    "no-owner": "uses the network of service {owner}, which does not exist: {text}",
    "no-owner-task": "waits for a task of {owner} {text}, whose network it uses",
    "cold-start": "waits up to 30 s for the service's other nodes to return after a cold start",
    hold: "{hold}",
    "no-address": "no available IP addresses in network {network} ({subnets}){remedy}",
    "no-subnet": "network {network} has no subnet yet{remedy}",
    "no-ingress": "the service {text}, but there is no ingress network{command}",
    "port-refused": "port {port} {text}",
    "no-port": "no {protocol} port is available in {range}",
    other: "{text}",
  },
  {
    objections: optional(" (", OBJECTIONS, ")"),
    objection: optional(": ", OBJECTION),
    advice: optional(": ", ADVICE),
    hold: HOLD,
    subnets: TEXT,
    remedy: optional("; ", TEXT),
    command: optional(': run "', TEXT, '"'),
    text: TEXT,
  },
);
export type Refusal = ValueOf<typeof REFUSAL>;

export function writeRefusal(refusal: Refusal): string {
  return REFUSAL.write(refusal, {});
}

/** Reads a sentence that comes without data, such as Docker's or a stored one. Any other text is of the kind "other". */
export function readRefusal(text = ""): Refusal {
  return REFUSAL.read(text);
}

/** Whether this version knows all the kinds in a refusal, which may be that of a newer one. */
export function isKnownRefusal({ kind, hold, advice, objection, objections = [] }: Refusal): boolean {
  const areKnown = objections.concat(objection ?? []).every((one) => REASON.has(one.kind));
  return kind === "hold" ? HOLD.has(hold?.kind) : areKnown && REFUSAL.has(kind) && (!advice || ADVICE.has(advice.kind));
}

export function writeHold(hold: Hold): string {
  return writeRefusal({ kind: "hold", hold });
}

export function writeAdvice(advice: Advice): string {
  return ADVICE.write(advice, {});
}

export function writeObjection(objection: Objection): string {
  const { kind, nodes, service } = objection;
  const reason = REASON.write(objection, {});
  const count = `${nodes} ${nodes === 1 ? "node" : "nodes"}`;
  const counted = kind === "ready" ? `${count} ${reason}` : `${reason} on ${count}`;
  return (service === undefined ? "" : `${service}: `) + (nodes === undefined ? reason : counted);
}

/** Whether a hold ends by itself. */
export function isPassing({ kind }: { readonly kind: string }): boolean {
  return ["predecessor", "container", "moving", "backup", "restore"].includes(kind);
}
