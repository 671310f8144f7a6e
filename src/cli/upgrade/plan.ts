/** Decides which hosts an upgrade changes, in which order, and what forbids it. Pure. */
import { about, type Finding } from "../../model/findings/finding.js";
import { counted, formatBytes } from "../../model/text/format.js";
import { architectureOf, compareVersions, releaseOf, releasesBetween } from "../../packages/version.js";
import type { NodeFacts } from "./cluster.js";
import type { HostFacts } from "./hosts.js";
import { isFarFrom, largeStepProblem, targetProblem } from "./version-rule.js";

export interface PlannedHost {
  readonly label: string;
  /** Undefined after a failure. */
  readonly facts?: HostFacts | undefined;
  readonly failure?: string | undefined;
  /** The node that the context has at this address. */
  readonly expectedId?: string | undefined;
}

export interface UpgradeOptions {
  readonly version: string;
  /** Whether the hosts are from the command line, rather than from the context. */
  readonly areNamed: boolean;
  readonly mayDowngrade: boolean;
  /** The cluster's level. */
  readonly level: number;
}

export interface UpgradeStep<H extends PlannedHost = PlannedHost> {
  readonly node: NodeFacts;
  readonly host?: H | undefined;
  /** "check" waits for the health of a host that has the version, since an earlier run may have ended before that. */
  readonly action: "install" | "check" | "none" | "leave";
  /** Why a node is left without the version, and what to do. */
  readonly reason?: string;
}

export interface UpgradePlan<H extends PlannedHost = PlannedHost> {
  /** One for each node, in the order of the work. */
  readonly steps: readonly UpgradeStep<H>[];
  /** With any of them, nothing is changed. */
  readonly problems: readonly Finding[];
}

/** The package, its unpacked files and the old ones exist at the same time. */
const MIN_FREE_BYTES = 400 << 20;
const ACTIONS: readonly UpgradeStep["action"][] = ["check", "install", "none", "leave"];
const MANAGERS: readonly NodeFacts["manager"][] = ["unreachable", "reachable", "leader", undefined];

export function planUpgrade<H extends PlannedHost>(
  nodes: readonly NodeFacts[],
  hosts: readonly H[],
  options: UpgradeOptions,
): UpgradePlan<H> {
  const own = nodes.map((node): UpgradeStep<H> => {
    const host = hosts.find(({ facts }) => facts?.nodeId === node.id);
    return { node, host, ...actionFor(node, host?.facts, options) };
  });
  const oldManager = own.find(
    ({ node, action }) =>
      action === "leave" &&
      node.manager &&
      node.isReady &&
      !node.isDocker &&
      compareVersions(node.version, options.version) < 0,
  );
  const steps = own
    .map((step): UpgradeStep<H> => {
      if (!oldManager || step.node.manager || step.action !== "install") return step;
      return {
        ...step,
        action: "leave",
        reason: `managers must be upgraded before workers; upgrade ${oldManager.node.name} first`,
      };
    })
    .sort((a, b) => inOrder(a, b, options.version));
  const ofTarget = targetProblem(options.version, options.level);
  if (ofTarget !== undefined) return { steps, problems: [about("cluster").error("refused", ofTarget)] };
  const problems = [
    ...hosts.flatMap((host) => problemAt(host.label, loginProblem(host, steps, options))),
    ...steps.flatMap((step) =>
      problemAt(
        step.host?.label ?? step.node.name,
        releaseProblem(step, steps, options) ?? stepProblem(step, nodes, steps, options),
      ),
    ),
  ];
  return { steps, problems };
}

const problemAt = (host: string, text?: string) => (text === undefined ? [] : about(host).error("refused", text));

function inOrder(a: UpgradeStep, b: UpgradeStep, version: string): number {
  const ranks = ({ action, node, host }: UpgradeStep) => [
    ACTIONS.indexOf(action),
    Number(!node.manager),
    Number(node.manager !== "unreachable"),
    Number(!isFarFrom(node, version)),
    Number(!host?.facts?.isUnfinished),
    MANAGERS.indexOf(node.manager),
  ];
  const others = ranks(b);
  return ranks(a).reduce((order, rank, at) => order || rank - others[at]!, 0);
}

function actionFor(
  node: NodeFacts,
  host: HostFacts | undefined,
  options: UpgradeOptions,
): Pick<UpgradeStep, "action" | "reason"> {
  const leave = (reason: string) => ({ action: "leave" as const, reason });
  const isTarget = (version: string) => compareVersions(version, options.version) === 0;
  if (node.isDocker)
    return leave('this node runs Docker Swarm; move the node to tswarm with "tsctl migrate host"; see docs/migrate.md');
  const again = `tsctl upgrade ${host ? "" : "USER@"}HOST`;
  const isFar = isFarFrom(node, options.version);
  const down = isFar
    ? farAdvice(node, options.version)
    : `this node is down; if the host is gone, remove the node with "tsctl node rm"; otherwise start the host, and run "${again}"`;
  if (!host) {
    if (isTarget(node.version)) return { action: "none" };
    if (!node.isReady) return leave(down);
    return leave(
      options.areNamed
        ? "this node's host was not named"
        : `this node's SSH address is not known; to give the address, which tsctl then remembers, run "${again}"`,
    );
  }
  const obstacle = obstacleOn(host, isFar);
  if (obstacle !== undefined) return isTarget(node.version) ? { action: "none" } : leave(obstacle);
  if (host.isUnfinished) return { action: "install" };
  if (isTarget(host.installed)) return { action: "check" };
  // The version itself may be why the node is down.
  const isTakenBack = options.mayDowngrade && compareVersions(host.installed, options.version) > 0;
  return node.isReady || options.areNamed || isFar || isTakenBack ? { action: "install" } : leave(down);
}

/** Says what to do with a node that is down, and whose release cannot run beside the version. */
function farAdvice({ name, manager, version: has }: NodeFacts, version: string): string {
  const found = `is down with tswarm ${releaseOf(has)}`;
  if (!manager) {
    return `this node ${found}, which cannot run beside ${releaseOf(version)}; if the host is gone, remove the node with "tsctl node rm"; otherwise start the host, and run "tsctl upgrade USER@HOST"`;
  }
  return `this manager ${found}, and must not come back beside ${releaseOf(version)}; if its host is running, run "tsctl upgrade USER@HOST"; otherwise make it a worker with "tsctl node demote ${name}"`;
}

/** @param isFar whether the host's release must not start beside the others */
function obstacleOn({ system, installedFormat, isStarted }: HostFacts, isFar: boolean): string | undefined {
  const byHand = "upgrade tswarm in the way it was installed, and restart tswarmd";
  if (installedFormat === "") return `tswarm was not installed from a package on this host; ${byHand}`;
  if (installedFormat !== system.format || !architectureOf(system.architecture)) {
    return `tsctl cannot install its package on ${system.name}; ${byHand}`;
  }
  if (!system.hasSystemd) return `this host does not run systemd; ${byHand}`;
  if (isStarted) return undefined;
  return `tswarmd is stopped; on the host, ${isFar ? "install the new package, and then " : ""}run "systemctl start tswarmd"`;
}

/** A context may still have hosts that are switched off or have left, so only named ones must be members. */
function loginProblem(
  host: PlannedHost,
  steps: readonly UpgradeStep[],
  { areNamed }: UpgradeOptions,
): string | undefined {
  const step = steps.find(({ node }) => node.id === (host.facts?.nodeId ?? host.expectedId));
  if (!host.facts) {
    if (areNamed) return host.failure;
    const isNeeded = step?.node.isReady && step.action === "leave" && !step.host;
    return isNeeded ? `${host.failure}; if the host's address has changed, run "tsctl upgrade USER@HOST"` : undefined;
  }
  if (!areNamed) return undefined;
  if (host.facts.nodeId === "")
    return 'this host is in no cluster; add a new host with "tsctl setup"; move a host of a Docker swarm with "tsctl migrate"';
  if (!step) return "this host is a node of another cluster, or was removed from the cluster";
  return step.host === host ? undefined : `this is the same node as ${step.host?.label}`;
}

/** Keeps releases that are more than one apart from running together. A node that is down may skip releases upwards. */
function releaseProblem(
  { node, host, action, reason }: UpgradeStep,
  steps: readonly UpgradeStep[],
  { version, mayDowngrade }: UpgradeOptions,
): string | undefined {
  const has = (action === "install" && host!.facts!.installed) || node.version;
  if (!node.isDocker && compareVersions(has, version) > 0) {
    if (!mayDowngrade) return undefined;
    if (action === "install" && releasesBetween(has, version).length > 0) return largeStepProblem(has, version);
  }
  if (!isFarFrom(node, version)) return undefined;
  if (node.isReady || node.manager === "leader") return largeStepProblem(node.version, version);
  // The leader refuses the session of such a worker, but nothing keeps a manager from voting and leading.
  const changesManager = steps.some(
    (one) => one.action === "install" && one.node.manager && !isFarFrom(one.node, version),
  );
  return node.manager && changesManager ? reason : undefined;
}

function stepProblem(
  step: UpgradeStep,
  nodes: readonly NodeFacts[],
  steps: readonly UpgradeStep[],
  options: UpgradeOptions,
): string | undefined {
  const { node, host, action } = step;
  if (action !== "install") {
    const isNewer = action === "leave" && !node.isDocker && node.isReady && newerProblem(node.version, options);
    return isNewer || undefined;
  }
  const { installed, freeBytes } = host!.facts!;
  if (freeBytes < MIN_FREE_BYTES) {
    return `/usr or /var has ${formatBytes(freeBytes)} free, but the upgrade needs ${formatBytes(MIN_FREE_BYTES)}; free some space`;
  }
  // Each step ends only when its manager is reachable.
  const earlier = steps.slice(0, steps.indexOf(step)).map((one) => one.node);
  const then = nodes.map((one) =>
    one.manager && earlier.includes(one) ? { ...one, manager: "reachable" as const } : one,
  );
  return newerProblem(installed || node.version, options) ?? quorumProblem(node, then);
}

function newerProblem(has: string, { version, mayDowngrade }: UpgradeOptions): string | undefined {
  if (mayDowngrade || compareVersions(has, version) <= 0) return undefined;
  return `the host has tswarm ${has}, which is newer than ${version}; update tsctl, or use --allow-downgrade`;
}

/** Says why the node's manager must not restart now. One or two managers lose their quorum in every restart, so nothing is gained by waiting. */
export function quorumProblem(node: NodeFacts, nodes: readonly NodeFacts[]): string | undefined {
  const managers = nodes.filter(({ manager }) => manager);
  const away = managers.filter(({ id, manager }) => id !== node.id && manager === "unreachable");
  if (!node.manager || away.length === 0 || (managers.length - away.length - 1) * 2 > managers.length) return undefined;
  const names = away.map(({ name }) => name).join(", ");
  return (
    `the ${counted(managers.length, "manager")} would lose their quorum in a restart, because ${names} ` +
    `${away.length === 1 ? "is" : "are"} unreachable; start, unlock or demote ${names} first`
  );
}
