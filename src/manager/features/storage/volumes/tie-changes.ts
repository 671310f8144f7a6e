/** What `tsctl volume pin` and `volume release` do to a directory that a service has written to without pinning it. */
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { taskLabel } from "../../../../model/labels/task-label.js";
import { directoryOf } from "../../../../model/volumes/volume-directories.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { hostnameOf, nodeNameOf, serviceName } from "../../../calls/names.js";
import { existing } from "../../../calls/refusals.js";
import { isOnNode, isWanted } from "../../../task-rules/task-life.js";
import { changeDirectories, type DirectoryTie, openPaths, writtenBy } from "./directory-ties.js";
import { giveUpUnreachable, isReachable, type PinChange } from "./pin-changes.js";
import { PINS } from "./records.js";
import { restartElsewhere } from "./volume-users.js";

export interface ServiceTie {
  readonly service: Service;
  readonly tie: DirectoryTie;
}

/** Ties the services of a directory to the node that has its files now. @returns warnings; undefined for any other volume @throws StatusError */
export function moveTies(tx: Transaction, nodeId: string, change: PinChange): readonly string[] | undefined {
  const found = tiesNamed(tx, change.name);
  if (found.length === 0) return undefined;
  const { path } = found[0]!.tie;
  const nodeName = hostnameOf(existing(tx, "node", nodeId));
  const { found: copies, silent, refusals } = change.survey;
  if (silent.has(nodeId)) throw failedPrecondition(`node ${nodeName} did not report whether it has ${path}`);
  // A node does not look into a directory that cannot be a volume, such as one below /etc.
  if (!copies.has(nodeId) && !refusals?.has(nodeId))
    throw failedPrecondition(`node ${nodeName} has no files in ${path}; copy the files to that node first`);
  return chosen(tx, found, nodeId).flatMap(({ service }) => {
    const others = liveTasks(tx, service).filter((task) => task.nodeId !== nodeId);
    const warnings = giveUpUnreachable(tx, others, change);
    for (const task of others.filter((one) => isReachable(tx, one.nodeId) && isWanted(one))) {
      restartElsewhere(
        tx,
        task.id,
        `its directory ${path} was pinned to node ${nodeName}`,
        change.random,
        change.nowMs,
      );
      warnings.push(
        `task ${taskLabel(task)} restarts on node ${nodeName}, with the data that is on that node; ` +
          `what the task wrote on ${nodeNameOf(tx, task.nodeId)} stays there, and is not copied`,
      );
    }
    const next = { path, nodeId, nodeName, serviceId: service.id, state: "tied" } as const;
    changeDirectories(tx, serviceName(service), ({ ties }) => ({
      ties: [...ties.filter((tie) => tie.path !== path), next],
    }));
    return warnings;
  });
}

/** Lets the services of a directory start without its files. @returns warnings; undefined for any other volume @throws StatusError */
export function releaseTies(tx: Transaction, change: PinChange): readonly string[] | undefined {
  const found = tiesNamed(tx, change.name);
  if (found.length === 0) return undefined;
  return chosen(tx, found).flatMap(({ service, tie }) => {
    const name = serviceName(service);
    const where = nodeNameOf(tx, tie.nodeId, tie.nodeName);
    const user = userOf(tx, { service, tie });
    if (user) {
      throw failedPrecondition(
        `${tie.path} is in use by task ${taskLabel(user)} on node ${where}; to stop the service first, run "tsctl service scale ${name}=0"`,
      );
    }
    const there = liveTasks(tx, service).filter(({ nodeId }) => nodeId === tie.nodeId);
    const warnings = giveUpUnreachable(tx, there, change);
    changeDirectories(tx, name, ({ ties }) => ({ ties: ties.filter((one) => one !== tie) }));
    const last = openPaths(tx, service)?.task;
    if (last?.nodeId === tie.nodeId) changeDirectories(tx, name, () => ({ releasedTaskId: last.id }));
    return [
      ...warnings,
      `the files of service ${name} stay in ${tie.path} on node ${where}, until you remove them there`,
    ];
  });
}

/** Lists the written directories that a volume's name stands for, unless that volume is pinned. */
export function tiesNamed(read: StoreReader, name: string): readonly ServiceTie[] {
  const path = directoryOf(name);
  if (path === undefined || PINS.get(read, name)?.nodeId) return [];
  return read
    .all("service")
    .flatMap((service) => writtenBy(read, service).flatMap((tie) => (tie.path === path ? { service, tie } : [])));
}

/**
 * Services on different nodes may each have data of their own at one path. The command then means those that do not run on theirs.
 * @throws StatusError if that leaves the directories of several nodes
 */
function chosen(read: StoreReader, found: readonly ServiceTie[], toNodeId = ""): readonly ServiceTie[] {
  const nodesOf = (some: readonly ServiceTie[]) => new Set(some.map(({ tie }) => tie.nodeId)).size;
  if (nodesOf(found) === 1) return found;
  const unused = found.filter((one) => !userOf(read, one));
  const meant = unused.length > 0 ? unused : found.filter(({ tie }) => tie.nodeId !== toNodeId);
  if (nodesOf(meant) === 1) return meant;
  const names = [...new Set(found.map(({ service }) => serviceName(service)))].sort();
  throw failedPrecondition(
    `${found[0]!.tie.path} has separate data on several nodes, for ${names.join(", ")}; to let one of these services leave its node, give it the label tswarm.volume.scope=per-node`,
  );
}

function userOf(read: StoreReader, { service, tie }: ServiceTie): Task | undefined {
  return liveTasks(read, service).find(
    (task) => task.nodeId === tie.nodeId && isWanted(task) && isReachable(read, task.nodeId),
  );
}

function liveTasks(read: StoreReader, { id }: Service): readonly Task[] {
  return read.find("task", "service", id).filter(isOnNode);
}
