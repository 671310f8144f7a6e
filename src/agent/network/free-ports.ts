/** Chooses the numbers that a task's ports in host mode lack. The module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { networkOfNode } from "../../model/network/node-local-networks.js";
import { chosenPorts, getsFreePorts, isUnnumbered } from "../../model/ports/free-ports.js";
import { publishingOf, restrictionOf } from "../../model/ports/publish-label.js";
import { assignedPorts } from "../../model/ports/publish-rows.js";
import { TaskError } from "../runtime/contract.js";
import { type LocalTask, type PublishedPort, protocolName } from "./local-task.js";

export type PortTest = (port: Pick<PublishedPort, "protocol" | "publishedPort">) => boolean;

export interface NodePorts {
  /** The tasks that have a sandbox on the node. */
  readonly tasks: readonly LocalTask[];
  /** Returns the test for the ports that services, containers and the host's programs have. */
  readonly readTaken: () => PortTest;
  /** Returns a number from 0 to below 1. A number that has just led to another service should not come again at once. */
  readonly random: () => number;
}

/** No socket reserves a published port, so these lie above the ones that Linux gives to programs, 32768 to 60999. */
const FIRST_PORT = 61_000;
const LAST_PORT = 65_535;
const COUNT = LAST_PORT - FIRST_PORT + 1;

/**
 * Returns a task with all of its ports in host mode. It keeps the numbers that its sandbox or its status has.
 * @throws TaskError when no number is free, or when another task has got one that this task asks for
 */
export function withChosenPorts(local: LocalTask, task: Task, node: NodePorts): LocalTask {
  const known = node.tasks.find(({ id }) => id === local.id);
  if (!known) checkNotChosen(local, node.tasks);
  const wanted = getsFreePorts(task) && !networkOfNode(task) ? assignedPorts(task).filter(isUnnumbered) : [];
  if (wanted.length === 0) return local;
  const { addressesOf } = restrictionOf(publishingOf(task));
  const earlier = numbersOf(task, known);
  const isTaken = node.readTaken();
  const own = new Set(local.hostPorts.map(({ publishedPort }) => publishedPort));
  let cursor = Math.floor(node.random() * COUNT);
  const next = (protocol: PublishedPort["protocol"]): number => {
    for (let tried = 0; tried < COUNT; tried++) {
      const publishedPort = FIRST_PORT + (cursor++ % COUNT);
      if (!own.has(publishedPort) && !isTaken({ protocol, publishedPort })) return publishedPort;
    }
    throw new TaskError(`this node has no free ${protocol} port between ${FIRST_PORT} and ${LAST_PORT}`, true);
  };
  const chosen = wanted.map((port, at): PublishedPort => {
    const protocol = protocolName(port.protocol);
    const publishedPort = earlier[at] ?? next(protocol);
    own.add(publishedPort);
    const addresses = addressesOf(port);
    return { protocol, targetPort: port.targetPort, publishedPort, isChosen: true, ...(addresses && { addresses }) };
  });
  return { ...local, hostPorts: [...local.hostPorts, ...chosen] };
}

/** Returns the ports that a task has open in host mode, with their numbers. */
export function numberedPorts(task: Task, local: LocalTask | undefined): readonly PortConfig[] {
  const numbers = numbersOf(task, local);
  let at = 0;
  return assignedPorts(task)
    .map((port) => (isUnnumbered(port) ? { ...port, publishedPort: numbers[at++] ?? 0 } : port))
    .filter(({ publishMode, publishedPort }) => publishMode === PublishMode.HOST && publishedPort > 0);
}

/** Returns the chosen numbers in the order of the task's ports. */
function numbersOf(task: Task, local: LocalTask | undefined): readonly number[] {
  const ports = local?.hostPorts.filter(({ isChosen }) => isChosen) ?? chosenPorts(task);
  return ports.map(({ publishedPort }) => publishedPort);
}

/** The scheduler does not know the numbers that nodes choose. @throws TaskError */
function checkNotChosen({ hostPorts }: LocalTask, others: readonly LocalTask[]): void {
  if (hostPorts.length === 0) return;
  const keyOf = ({ protocol, publishedPort }: PublishedPort) => `${publishedPort}/${protocol}`;
  const asked = new Set(hostPorts.map(keyOf));
  for (const other of others) {
    const port = other.hostPorts.find((one) => one.isChosen && asked.has(keyOf(one)));
    if (port) throw new TaskError(`port ${keyOf(port)} is in use by task ${other.name} on this node`, true);
  }
}
