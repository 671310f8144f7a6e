/** Drains a node after moving the volumes that are pinned to it. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability, type NodeSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import type { Connection } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { byName, findNode, nodeName } from "../../client/objects.js";
import { isUnderWay } from "../../client/volumes/follow-move.js";
import { requirePins } from "../../client/volumes/pins.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { waitForMove } from "../volume/wait-for-move.js";
import { changeNode } from "./change.js";

/**
 * Moves a node's volumes away, and then applies a change that drains it. Until then the node takes tasks, so that a move that fails can restart its
 * service; volumes that were pinned to it in that time are moved last.
 * @throws CommandError when a move fails, after which the node is as available as it was
 */
export async function drainWithVolumes(
  invocation: Invocation,
  connection: Connection,
  node: Node,
  drain: (spec: NodeSpec) => NodeSpec,
): Promise<void> {
  const name = nodeName(node) || node.id;
  const before = node.spec?.availability ?? Availability.ACTIVE;
  const notDrained = before === Availability.DRAIN ? `node ${name} was drained before` : `node ${name} is not drained`;
  // A change that cannot be made is refused before anything moves.
  if (node.spec) drain(node.spec);
  await moveAll(invocation, connection, node).catch((error: unknown) => {
    throw withOutcome(error, notDrained);
  });
  await changeNode(connection, node, drain);
  await moveAll(invocation, connection, node).catch(async (error: unknown) => {
    if (isInterrupt(error)) throw withOutcome(error, `node ${name} is drained`);
    await changeNode(connection, await findNode(connection, node.id), (spec) => ({ ...spec, availability: before }));
    throw withOutcome(error, notDrained);
  });
}

/** Moves the volumes one after the other, so that only one service is stopped at a time. */
async function moveAll(invocation: Invocation, connection: Connection, node: Node): Promise<void> {
  const list = () => requirePins("moving volumes", connection.call(VolumePinsService.listPins, {}));
  const tried = new Set<string>();
  for (;;) {
    const { pins, moves } = await list();
    const [next] = pins.filter(({ nodeId }) => nodeId === node.id).sort((a, b) => byName(a.name, b.name));
    if (!next) return;
    if (tried.has(next.name)) throw new ClientError(`volume ${next.name} is pinned to the node again`);
    tried.add(next.name);
    const request = { name: next.name, toNodeId: "" };
    const move =
      moves.find((one) => one.id === next.moveId && isUnderWay(one)) ??
      (await connection.call(VolumePinsService.startMove, request, invocation.settings.longTimeoutMs)).move;
    if (move) await waitForMove(invocation, connection, move);
  }
}

function isInterrupt(error: unknown): boolean {
  return error instanceof CommandError && error.exitCode === ExitCode.interrupted;
}

function withOutcome(error: unknown, outcome: string): unknown {
  if (!(error instanceof ClientError)) return error;
  return new CommandError(`${error.message}; ${outcome}`, isInterrupt(error) ? ExitCode.interrupted : ExitCode.failure);
}
