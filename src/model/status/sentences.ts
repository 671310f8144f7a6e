/**
 * The fixed phrases of stored sentences, and the readers of those that have no report of their own. Earlier releases and
 * Docker write them too, so their writers take the words from here. New facts belong in fields. This module is pure.
 */

export const PHRASE = {
  outOfMemory: "out of memory",
  volumeMissing: "is missing on this node",
  volumesApart: "are on different nodes",
  rivalContainer: "and a second server would corrupt the data",
  pullFailed: "cannot be pulled",
  pullDenied: "registry access denied",
  checkImageName: "check the image name",
  pullNever: "the pull policy is never",
  pushAgain: "push the image again",
  waitsForTask: "waits for task",
  waitsForOwner: "waits for a task of",
  ownerMissing: "uses the network of service",
  nodeRemoved: "which was removed",
  noAddresses: "no available IP addresses in",
  noSubnet: "has no subnet",
  noIngressNetwork: "no ingress network",
  updateFailedAt: "termination of task",
  engineHangs: "has not responded",
  earlierRelease: "runs an earlier release",
  clonedNode: "has the identity of this node",
  createWith: "create it with",
} as const;

/** What the scheduler's filters say, the last filter first. */
export const REFUSAL = {
  replicasPerNode: "max replicas per node",
  hostPort: "host-mode port already in use",
  proxyPorts: "used by the ingress proxy",
  platform: "unsupported platform",
  plugin: "missing plugin",
  resources: "insufficient resources",
} as const;

const AWAITED_TASK = new RegExp(String.raw`${PHRASE.waitsForTask} (\S+)`);
const PASSING_WAIT = new RegExp(
  String.raw`^${PHRASE.waitsForTask} \S+ to stop$|^volume \S+ is (moving |being (backed up|restored):)`,
);
const FULL_NETWORK = new RegExp(String.raw`^(?:${PHRASE.noAddresses} )?network (\S+) (?:\(|${PHRASE.noSubnet})`);
const FAILED_TASK = new RegExp(String.raw`${PHRASE.updateFailedAt} ([^\s;]+)`);
const WITH_COMMAND = new RegExp(`^(.*): ${PHRASE.createWith} "(.*)"$`);

export function says(sentence: string | undefined, phrase: keyof typeof PHRASE): boolean {
  return sentence?.includes(PHRASE[phrase]) ?? false;
}

export interface Hold {
  readonly volume: string | undefined;
  readonly taskId: string | undefined;
  readonly hostname: string | undefined;
  readonly isNodeRemoved: boolean;
  /** Whether it ends by itself. */
  readonly isPassing: boolean;
}

/** Reads why the cluster holds a task back. */
export function readHold(reason: string): Hold {
  return {
    volume: /^volume (\S+)/.exec(reason)?.[1],
    taskId: AWAITED_TASK.exec(reason)?.[1],
    hostname: / on node ([^\s,:]+)/.exec(reason)?.[1],
    isNodeRemoved: says(reason, "nodeRemoved"),
    isPassing: PASSING_WAIT.test(reason),
  };
}

/** Reads what the allocator lacks for a task. */
export function readShortage(err: string): { readonly network: string | undefined; readonly isOfPort: boolean } {
  return { network: FULL_NETWORK.exec(err)?.[1], isOfPort: /\bport\b/.test(err) };
}

export interface Refusal {
  readonly filters: ReadonlySet<keyof typeof REFUSAL>;
  /** What the scheduler has added to the refusals of its filters. */
  readonly advice: string | undefined;
  /** The whole sentence, beginning with "no". */
  readonly finding: string;
}

/** Reads why the scheduler finds no node. */
export function readRefusal(err: string): Refusal {
  const filters = (Object.keys(REFUSAL) as (keyof typeof REFUSAL)[]).filter((name) => err.includes(REFUSAL[name]));
  return {
    filters: new Set(filters),
    advice: /\): (.+)$/.exec(err)?.[1],
    finding: err.replace(/^(?!no )/, "no node: "),
  };
}

/** @param message that of a paused update @returns the id of the task whose failure has paused it */
export function readFailedTask(message: string): string | undefined {
  return FAILED_TASK.exec(message)?.[1];
}

/** Reads why a route is closed. */
export function readClosedReason(reason: string): { readonly text: string; readonly command: string | undefined } {
  const [, text = reason, command] = WITH_COMMAND.exec(reason) ?? [];
  return { text, command };
}

/** Reads why the leader does not serve a service's claim to a route. */
export function readUnmetClaim(text: string): { readonly isClosed: boolean; readonly hasRemedy: boolean } {
  return { isClosed: /^route \S+ is closed/.test(text), hasRemedy: text.includes(": give ") };
}

/** Reads what a Docker Engine has warned of. Another command line of the kernel brings a controller, but no swappiness in version 2 of cgroups. */
export function readEngineWarning(warning: string): {
  readonly isDiscarded: boolean;
  readonly lacksController: boolean;
} {
  return {
    isDiscarded: warning.includes("discarded"),
    lacksController: /(?:memory|memory soft|PIDs) limit capabilities/.test(warning),
  };
}

/** Returns the host names in a sentence of the leader about images or backups. */
export function readNodeNames(sentence: string): readonly string[] {
  return [...sentence.matchAll(/\bnode ([^\s,]+)/g)].map(([, name]) => name!);
}
