/** Says which volumes and services a change of a node leaves without a place. */

import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability, type NodeSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RestorableVolume } from "../../api/generated/tswarm/v1/restores.js";
import { nodeNameOrId } from "../../model/nodes/node-name.js";
import { directoryVolumeName } from "../../model/volumes/volume-directories.js";
import { AT_MOST_ONE_LABEL, atMostOneSetting } from "../../model/volumes/volume-use.js";
import { findBackups } from "../backups/calls.js";
import type { Connection } from "../connection.js";
import { unlessFailed } from "../failure.js";
import { listServices, listTasks, serviceName } from "../objects.js";
import { leftByDrain } from "../volumes/left-data-warnings.js";
import { listPins } from "../volumes/pins.js";
import { heldBy, type PinnedVolume } from "../volumes/volume-states.js";
import { askDrainPlan, drainWarnings } from "./drain-plan.js";

/** How many volumes get a line, so that the commands below them stay on the screen. */
const MAX_LINES = 10;

/** Returns the warnings about a change of a node's availability or labels. */
export async function strandedByUpdate(
  connection: Connection,
  node: Node,
  after: NodeSpec,
): Promise<readonly string[]> {
  const drains = after.availability === Availability.DRAIN && node.spec?.availability !== Availability.DRAIN;
  // The plan comes first, since the leader then learns which directories have been written.
  const plan = drains ? await unlessFailed(askDrainPlan(connection, node.id)) : undefined;
  const left = drains ? await leftByDrain(connection, node, false) : [];
  return [...left, ...drainWarnings(plan), ...(await strandedVolumes(connection, node, after))];
}

async function strandedVolumes(connection: Connection, node: Node, after: NodeSpec): Promise<readonly string[]> {
  const isNew = after.availability !== node.spec?.availability;
  const labels = [node.spec, after].map((spec) => JSON.stringify(spec?.annotations?.labels ?? {}));
  if (labels[0] === labels[1] && (!isNew || after.availability === Availability.ACTIVE)) return [];
  const held = heldBy(node.id, await listPins(connection)).filter(({ services }) => services.length > 0);
  if (held.length === 0) return [];
  const name = nodeNameOrId(node);
  if (isNew && after.availability === Availability.DRAIN) {
    return volumeLines(
      held,
      name,
      (users, volume) => `${users} will stop until node ${name} is active again, because ${volume} is on that node`,
      `a drain alone does not move volumes; to move the volumes to other nodes, run "tsctl node update --availability drain --move-volumes ${name}"; to run the tasks on this node again instead, run "tsctl node update --availability active ${name}"`,
    );
  }
  const move = (volumes: readonly PinnedVolume[]) => `"tsctl volume move ${argumentFor(volumes)} --to NODE"`;
  const services = labels[0] === labels[1] ? [] : await listServices(connection);
  const unfit = new Set(services.filter((one) => fits(one, node.spec) && !fits(one, after)).map(serviceName));
  const stranded = held
    .map((volume) => ({ ...volume, services: volume.services.filter((service) => unfit.has(service)) }))
    .filter((volume) => volume.services.length > 0);
  if (stranded.length > 0) {
    return volumeLines(
      stranded,
      name,
      (users, volume) =>
        `${users} will stop, because node ${name} no longer meets the placement constraints, and no other node can be used while ${volume} is on ${name}`,
      `to use node ${name} again, restore the node's labels or change the service's constraints; to move the volume to another node instead, run ${move(stranded)}`,
    );
  }
  if (!isNew || after.availability !== Availability.PAUSE) return [];
  return volumeLines(
    held,
    name,
    (users, volume) =>
      `${users} cannot be restarted or updated while node ${name} is paused, because ${volume} is on that node`,
    `to resume the node, run "tsctl node update --availability active ${name}"; to move a volume to another node instead, run ${move(held)}`,
  );
}

/** Returns the warnings about the removal of a node. */
export async function strandedByRemoval(connection: Connection, node: Node): Promise<readonly string[]> {
  const pins = await listPins(connection);
  const exclusive = await atMostOneServices(connection, node, pins.derived?.soleServers ?? []);
  const held = heldBy(node.id, pins);
  const name = nodeNameOrId(node);
  const lines = volumeLines(
    held,
    name,
    (users, volume) =>
      `node ${name} is being removed while ${volume} is still on that host, so ${users} will not start on another node`,
    `the removal deletes no data; to use the data again, join the host to the cluster again, and then run "tsctl volume pin ${argumentFor(held)} --node ${name}"; to give up the data and start with an empty volume, run "tsctl volume release ${argumentFor(held)}"`,
  );
  if (held.length > 0) {
    const backups = (await findBackups(connection))?.restorable?.volumes ?? [];
    const saved = backups.filter((backup) => held.some((one) => one.name === backup.volume));
    lines.push(...restoreLines(saved));
  }
  for (const { serviceName: service, path, nodeId, isTied } of pins.derived?.directories ?? []) {
    if (nodeId !== node.id || !isTied) continue;
    lines.push(
      `service ${service} will not start on another node, because its files are in ${path} on node ${name}; to go on without the files, run "tsctl volume release ${directoryVolumeName(path)}"`,
    );
  }
  const writers = [...new Set([...held.flatMap(({ services }) => services), ...exclusive])];
  if (writers.length > 0) {
    const why = node.status?.state === NodeState.READY ? "is still running" : "is unreachable";
    const replaced =
      exclusive.length > 0
        ? `; tasks of ${servicesText(exclusive)} are replaced immediately, so an old and a new task may run at the same time`
        : "";
    lines.push(
      `node ${name} ${why}, and may still be writing data for ${servicesText(writers)}${replaced}; make sure that the node is powered off`,
    );
  }
  return lines;
}

function restoreLines(volumes: readonly RestorableVolume[]): readonly string[] {
  const lines = volumes
    .slice(0, MAX_LINES)
    .map(
      ({ volume, target, command }) =>
        `volume ${volume} has backups on target ${target}; if the node is lost, run "${command}"`,
    );
  const more = volumes.length - MAX_LINES;
  return more > 0 ? [...lines, `${more} more volumes have backups; see "tsctl backup ls"`] : lines;
}

/** Returns the names of the services with at most one task in a slot that may still have a task on the node. */
async function atMostOneServices(
  connection: Connection,
  node: Node,
  soleServers: readonly string[],
): Promise<readonly string[]> {
  const found = await listServices(
    connection,
    soleServers.length > 0 ? {} : { labels: { [AT_MOST_ONE_LABEL]: "true" } },
  );
  const services = found.filter((one) => atMostOneSetting(one.spec) ?? soleServers.includes(serviceName(one)));
  if (services.length === 0) return [];
  const tasks = await listTasks(connection, { nodeIds: [node.id] });
  const live = tasks.filter(({ status }) => (status?.state ?? TaskState.NEW) <= TaskState.RUNNING);
  return services.filter(({ id }) => live.some(({ serviceId }) => serviceId === id)).map(serviceName);
}

/** Returns a warning for each volume. The advice is for all of them, and ends the last. */
function volumeLines(
  volumes: readonly PinnedVolume[],
  node: string,
  effect: (users: string, volume: string) => string,
  advice: string,
): string[] {
  const lines = volumes
    .slice(0, MAX_LINES)
    .map(({ name, services }) =>
      services.length === 0
        ? `volume ${name}, which no service uses, stays on node ${node} with its data`
        : effect(servicesText(services), `volume ${name}`),
    );
  const more = volumes.length - MAX_LINES;
  if (more > 0) lines.push(`${more} more volumes are on node ${node}; see "tsctl volume ls --node ${node}"`);
  return lines.map((line, at) => (at === lines.length - 1 ? `${line}; ${advice}` : line));
}

/** Tells whether a node's labels meet a service's constraints on them, by the scheduler's rule: values are compared in any case. */
function fits({ spec }: Service, node: NodeSpec | undefined): boolean {
  return (spec?.task?.placement?.constraints ?? []).every((constraint) => {
    const [, key, operator, value = ""] = /^\s*node\.labels\.([^\s=!]+)\s*(==|!=)(.*)$/i.exec(constraint) ?? [];
    if (key === undefined) return true;
    const present = Object.entries(node?.annotations?.labels ?? {}).find(([label]) => label === key)?.[1] ?? "";
    return (present.toLowerCase() === value.trim().toLowerCase()) === (operator === "==");
  });
}

function servicesText(names: readonly string[]): string {
  return `${names.length === 1 ? "service" : "services"} ${names.join(", ")}`;
}

function argumentFor(volumes: readonly PinnedVolume[]): string {
  return volumes.length === 1 ? volumes[0]!.name : "VOLUME";
}
