/**
 * Finds the new tasks that cannot exist beside a node's others, so that they alone fail. A Docker leader reuses VNIs and addresses at once, while their
 * earlier holders may still be stopping. Pure.
 */

import { describeProblem } from "../../../../overlay/errors.js";
import { wantedProblems } from "../../../../overlay/validation.js";
import { formatRange, rangeAround } from "../../../model/network/address.js";
import { CHOOSE_GATEWAY } from "../../../model/network/gateway-subnet.js";
import type { LocalAttachment, LocalTask } from "../local-task.js";
import { RowTable } from "../rows/row-table.js";
import { type NodeNetworkState, nodeWanted } from "./node-wanted.js";

const NO_ROWS = new RowTable();

/**
 * @param changed the tasks of `state` that are new or have changed, in the order of their arrival, each with what it was before
 * @returns why each refused task is refused, by its id
 */
export function taskConflicts(
  state: NodeNetworkState,
  changed: ReadonlyMap<string, LocalTask | undefined>,
): ReadonlyMap<string, string> {
  const refused = new Map<string, string>();
  if (changed.size === 0 || problemOf({ ...state, tasks: rivalsOf(state, changed) }) === undefined) return refused;
  let tasks = new Map(state.tasks);
  for (const [id, before] of changed) {
    if (before) tasks.set(id, before);
    else tasks.delete(id);
  }
  // Then no task is to blame.
  if (problemOf({ ...state, tasks }) !== undefined) return refused;
  for (const id of changed.keys()) {
    const more = new Map(tasks).set(id, state.tasks.get(id)!);
    const problem = problemOf({ ...state, tasks: more });
    if (problem === undefined) tasks = more;
    else refused.set(id, gatewayClash(state, id) ?? problem);
  }
  return refused;
}

function gatewayClash({ tasks, networks, bridge, gatewayAddresses }: NodeNetworkState, id: string): string | undefined {
  const subnet = formatRange(rangeAround(bridge.addressPrefix)!);
  const own = gatewayAddresses.has(id) ? tasks.get(id)!.attachments : [];
  const clash = own.map(({ networkId }) => networks.get(networkId)).find((network) => network?.subnet === subnet);
  return (
    clash &&
    `network ${clash.name} has the same subnet ${subnet} as the gateway bridge ${bridge.name} on this node; ${CHOOSE_GATEWAY}`
  );
}

/** Returns the changed tasks, and those that have one of their addresses, or one of their VNIs on another network. */
function rivalsOf(
  { tasks, networks }: NodeNetworkState,
  changed: ReadonlyMap<string, unknown>,
): Map<string, LocalTask> {
  const own = [...changed.keys()].flatMap((id) => tasks.get(id)!.attachments);
  const addresses = new Set(own.flatMap(({ addressPrefix, addressPrefix6 }) => [addressPrefix, addressPrefix6 ?? ""]));
  const vnis = new Map(own.map(({ networkId }) => [networks.get(networkId)?.vni, networkId]));
  const isRival = ({ networkId, addressPrefix, addressPrefix6 }: LocalAttachment) =>
    addresses.has(addressPrefix) ||
    (addressPrefix6 !== undefined && addresses.has(addressPrefix6)) ||
    (vnis.get(networks.get(networkId)?.vni) ?? networkId) !== networkId;
  const rivals = new Map<string, LocalTask>();
  for (const task of tasks.values())
    if (changed.has(task.id) || task.attachments.some(isRival)) rivals.set(task.id, task);
  return rivals;
}

function problemOf(state: NodeNetworkState): string | undefined {
  try {
    const [problem] = wantedProblems(nodeWanted(state, NO_ROWS), state.nodeId);
    return problem && describeProblem(problem);
  } catch (error) {
    // An address or an MTU from which nothing can be derived.
    if (error instanceof RangeError) return error.message;
    throw error;
  }
}
