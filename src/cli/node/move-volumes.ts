/** Drains a node after moving the volumes that are pinned to it. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability, type NodeSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { refusalOf } from "../../model/status/sentence-facts.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { changeNode } from "../../operations/nodes/change-node.js";
import { askDrainPlan, drainWarnings } from "../../operations/nodes/drain-plan.js";
import { findNode, nodeName } from "../../operations/objects.js";
import { findVolumes } from "../../operations/volumes/find-volumes.js";
import { leftByDrain } from "../../operations/volumes/left-data-warnings.js";
import { listPins, type Pins } from "../../operations/volumes/pins.js";
import { heldBy } from "../../operations/volumes/volume-states.js";
import { applyBudgetFlag } from "../budget-flag.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { warnOfNodeChange } from "../member-warnings.js";
import { withPlainWords } from "../mistake-advice.js";
import { printWarnings } from "../render/warnings.js";
import { waitForMove } from "../volume/wait-for-move.js";

/**
 * Moves a node's volumes away, and then applies a change that drains it. Until then the node takes tasks, so that a move that fails can restart its
 * service; volumes that were pinned to it in that time are moved last. A volume that could only go to a sibling's node stays, with a warning.
 * @param isForGood whether the node will not come back, so that no volume may stay. The caller has checked the plan
 * @throws CommandError when a move fails, after which the node is as available as it was
 */
export async function drainWithVolumes(
  invocation: Invocation,
  connection: Connection,
  node: Node,
  drain: (spec: NodeSpec) => NodeSpec,
  isForGood = false,
): Promise<void> {
  const name = nodeName(node) || node.id;
  const before = node.spec?.availability ?? Availability.ACTIVE;
  const notDrained =
    before === Availability.DRAIN ? `node ${name} was already drained` : `node ${name} was not drained`;
  const refused = (refusal: string, advice: string) => {
    const outcome = before === Availability.DRAIN ? `${notDrained}, but` : `${notDrained}, because`;
    return new CommandError(`${outcome} ${withPlainWords(refusal)}; ${advice}`);
  };
  // A change that cannot be made is refused before anything moves.
  const spec = node.spec && drain(node.spec);
  if (!isForGood) {
    const refusal = await checkPlan(invocation, connection, node).catch((error: unknown) => {
      throw withOutcome(error, notDrained);
    });
    if (refusal) throw refused(refusal, "no volume was moved; correct the cause, and run the command again");
  }
  if (spec) await warnOfNodeChange(invocation, connection, node, spec, 1);
  printWarnings(invocation.terminal, await leftByDrain(connection, node, true));
  const staying = new Map<string, string>();
  await moveAll(invocation, connection, node, staying).catch((error: unknown) => {
    throw withOutcome(error, notDrained);
  });
  const [refusal] = staying.values();
  if (isForGood && refusal !== undefined) {
    throw refused(refusal, 'add a node, or choose a node yourself with "tsctl volume move VOLUME --to NODE"');
  }
  if (spec && staying.size > 1) await warnOfNodeChange(invocation, connection, node, spec);
  await changeNode(connection, node, drain);
  await moveAll(invocation, connection, node, staying).catch(async (error: unknown) => {
    if (isInterrupt(error)) throw withOutcome(error, `node ${name} is drained`);
    await changeNode(connection, await findNode(connection, node.id), (spec) => ({ ...spec, availability: before }));
    throw withOutcome(error, notDrained);
  });
  const warnings = [...staying].map(
    ([volume, refusal]) =>
      `volume ${volume} stays on node ${name}, because ${withPlainWords(refusal)}; the task that uses the volume cannot run until ${name} is active again; to move the volume anyway, run "tsctl volume move ${volume} --to NODE"`,
  );
  printWarnings(invocation.terminal, warnings);
}

/** Warns of the tasks that get no other node. @returns why one of the moves would be refused, if so */
async function checkPlan(
  { terminal, settings }: Invocation,
  connection: Connection,
  node: Node,
): Promise<string | undefined> {
  const volumes = heldBy(node.id, await listPins(connection)).map(({ name }) => name);
  const plan = await askDrainPlan(connection, node.id, volumes, settings.longTimeoutMs);
  const refused = plan?.moves.find((move) => move.refusal !== "" && move.refusalKind !== "sibling-node");
  if (!refused) printWarnings(terminal, drainWarnings(plan));
  return refused?.refusal;
}

/**
 * Moves the volumes one after the other, so that only one service is stopped at a time.
 * @param staying gets the volumes that have no node of their own to go to, each with the leader's words
 */
async function moveAll(
  invocation: Invocation,
  connection: Connection,
  node: Node,
  staying: Map<string, string>,
): Promise<void> {
  const tried = new Set<string>();
  for (;;) {
    const pins = await connection.call(VolumePinsService.listPins, {});
    const next = await nextVolume(connection, node, pins, staying);
    if (next === undefined) return;
    if (tried.has(next))
      throw new ClientError(
        `volume ${next} was moved away from the node that is being drained, but is now pinned to that node again; to see where the volume is, run "tsctl volume ls"`,
      );
    tried.add(next);
    // A move that is under way already is returned as it is.
    const request = { name: next, toNodeId: "" };
    try {
      const { move } = await connection.call(VolumePinsService.startMove, request, invocation.settings.longTimeoutMs);
      await applyBudgetFlag(invocation, connection, { $case: "volume", value: next });
      if (move) await waitForMove(invocation, connection, move);
    } catch (error) {
      if (!(error instanceof ClientError && refusalOf(error, "sibling-node"))) throw error;
      staying.set(next, error.message);
    }
  }
}

/** Returns the name of a volume that has yet to move. A pin that has neither a service nor a volume left is passed over. */
async function nextVolume(
  connection: Connection,
  node: Node,
  pins: Pins,
  staying: ReadonlyMap<string, string>,
): Promise<string | undefined> {
  for (const { name, services } of heldBy(node.id, pins)) {
    if (staying.has(name)) continue;
    if (services.length > 0) return name;
    const { volumes, problems } = await findVolumes(connection, [node], name);
    if (volumes.length > 0 || problems.length > 0) return name;
  }
  return undefined;
}

function isInterrupt(error: unknown): boolean {
  return error instanceof CommandError && error.exitCode === ExitCode.interrupted;
}

function withOutcome(error: unknown, outcome: string): unknown {
  if (!(error instanceof ClientError)) return error;
  return new CommandError(`${error.message}; ${outcome}`, isInterrupt(error) ? ExitCode.interrupted : ExitCode.failure);
}
