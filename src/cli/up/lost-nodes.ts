/** Finds the services that need a node which is down or removed, so that `tsctl up` would wait for ever. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { VolumePin } from "../../api/generated/tswarm/v1/volume_pins.js";
import { isDown } from "../../model/nodes/node-state.js";
import { retireCommand, tiedNode } from "../../model/nodes/node-ties.js";
import { hasSchedule } from "../../model/schedules/labels.js";
import { isJob } from "../../model/service-spec.js";
import { isScaledToZero, isStoppedByUser } from "../../model/stacks/user-stop.js";
import { quote } from "../../model/text/shell-quote.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import type { Connection } from "../../operations/connection.js";
import { nameList } from "../../operations/name-list.js";
import { nodeName } from "../../operations/objects.js";
import { listPins } from "../../operations/volumes/pins.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import type { StackService } from "../../rollout/stack.js";
import { pinnedVolumes } from "../../stacks/takeover/plan.js";

export async function lostNodeObstacles(
  connection: Connection,
  plan: StackPlan,
  nodes: readonly Node[],
): Promise<readonly string[]> {
  const awaited = plan.services
    .filter(({ action, wanted: { spec } }) => !hasSchedule(spec) && !(action === "keep" && isJob(spec)))
    .map(({ wanted }) => wanted)
    .filter(({ spec }) => !isScaledToZero(spec) && !isStoppedByUser(spec));
  const pins = pinnedVolumes(awaited).length > 0 ? (await listPins(connection)).pins : [];
  return lostNodeTexts(awaited, pins, nodes);
}

export function lostNodeTexts(
  services: readonly StackService[],
  pins: readonly VolumePin[],
  nodes: readonly Node[],
): readonly string[] {
  const needs = services.flatMap((service) => {
    const names = pinnedVolumes([service]);
    // A surviving node has a newer copy, and the refusal of the hold says how to go on with it.
    if (pins.some(({ name, recoveryDoubt }) => names.includes(name) && recoveryDoubt?.nodeId)) return [];
    // A restore that is under way ends the wait by itself.
    const own = pins.filter(({ name, nodeId, operation }) => names.includes(name) && nodeId && operation !== "restore");
    return [
      ...own.map((pin) => ({ service: service.name, nodeId: pin.nodeId, pin })),
      { service: service.name, nodeId: tiedNode(service.spec), pin: undefined },
    ];
  });
  const namesOf = (some: typeof needs): string => nameList([...new Set(some.map(({ service }) => service))]);
  const ofDown = nodes.filter(isDown).flatMap((node) => {
    const waiting = needs.filter(({ nodeId }) => nodeId === node.id);
    const name = nodeName(node) || node.id;
    if (waiting.length === 0) return [];
    return `${namesOf(waiting)} would wait for node ${name}, which is down; start the node, or add --no-wait to deploy without waiting for it; if the node is lost for good, run "${retireCommand(name)}"`;
  });
  const removed = needs.filter(({ nodeId, pin }) => pin && !nodes.some(({ id }) => id === nodeId));
  const ofRemoved = [...Map.groupBy(removed, ({ pin }) => pin!)].map(
    ([{ name, nodeName: node }, waiting]) =>
      `${namesOf(waiting)} would wait for ${directoryOf(name) ?? `volume ${name}`}, which was on the removed node ${node}; to get the data back, run "tsctl backup restore ${quote(name)}"; to start without the data, run "tsctl volume release ${quote(name)}"`,
  );
  return [...ofDown, ...ofRemoved];
}
