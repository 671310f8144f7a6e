/** Warns when a service needs volumes that are on different nodes, and says which moves bring them together. Pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { VolumePin } from "../../api/generated/tswarm/v1/volume_pins.js";
import { attempt } from "../../async/attempt.js";
import { nodeMatches, parseConstraints } from "../../model/constraint.js";
import { acceptsTasks } from "../../model/nodes/node-state.js";
import { tsctl } from "../../model/text/shell-quote.js";
import {
  type JoinedVolumes,
  joinedMembers,
  joinVolumes,
  type SpecifiedService,
} from "../../model/volumes/joined-volumes.js";
import { directoryOf, movingByRestore } from "../../model/volumes/volume-directories.js";
import { tasksAtOnce } from "../../model/volumes/volume-use.js";
import { nodeName } from "../../operations/objects.js";

export interface VolumeSplit {
  /** The names of the changed services that mount several of the volumes. */
  readonly services: readonly string[];
  readonly warning: string;
}

export function findSplits(
  changed: readonly SpecifiedService[],
  unchanged: readonly SpecifiedService[],
  pins: readonly VolumePin[],
  nodes: readonly Node[],
): readonly VolumeSplit[] {
  const byName = new Map(pins.map((pin) => [pin.name, pin]));
  const active = [...changed, ...unchanged].filter(({ spec }) => tasksAtOnce(spec) !== 0);
  return joinVolumes(active, (name) => byName.get(name)).flatMap((set) => {
    const joining = set.slots.filter(({ service, uses }) => uses.length > 1 && changed.includes(service));
    const services = [...new Set(joining.map(({ service }) => service.spec!.annotations!.name))];
    const filled = set.names.flatMap((name) => byName.get(name) ?? []).filter((pin) => pin.nodeId && pin.hasData);
    if (services.length === 0 || filled.every(({ nodeId }) => nodeId === filled[0]!.nodeId)) return [];
    const who = `${services.length > 1 ? "one of the services" : "service"} ${services.join(", ")}`;
    return {
      services,
      warning: `${who} would not start, because a task needs all of its volumes on one node, and these volumes are on different nodes; ${remedy(set, filled, nodes)}`,
    };
  });
}

function remedy(set: JoinedVolumes, filled: readonly VolumePin[], nodes: readonly Node[]): string {
  const budgetMembers = joinedMembers(set);
  if (budgetMembers)
    return `the members of ${budgetMembers} must run on different nodes, so mount the volumes of only one member`;
  const written = set.slots.flatMap(({ service }) => service.spec?.task?.placement?.constraints ?? []);
  const constraints = attempt(() => parseConstraints(written)) ?? [];
  const awayFrom = ({ id }: Node) => filled.filter(({ nodeId }) => nodeId !== id).map(({ name }) => name);
  // A directory of a host cannot be moved, only restored.
  const cost = (node: Node) => awayFrom(node).reduce((sum, name) => sum + (directoryOf(name) ? filled.length : 1), 0);
  const [target] = nodes
    .filter(acceptsTasks)
    .filter((node) => nodeMatches(constraints, node))
    .sort((a, b) => cost(a) - cost(b) || nodeName(a).localeCompare(nodeName(b)));
  if (!target)
    return `no active node meets the constraints of all services that use these volumes (${[...new Set(written)].join(", ")})`;
  const to = nodeName(target);
  const away = awayFrom(target);
  const moves = away.filter((name) => !directoryOf(name)).map((name) => tsctl("volume move", name, "--to", to));
  const restores = away.filter(directoryOf).map((name) => `for ${directoryOf(name)}, ${movingByRestore(name, to)}`);
  return [
    ...restores,
    ...(moves.length > 0 ? [`to bring the volumes together, run "${moves.join(" && ")}"`] : []),
  ].join("; ");
}
