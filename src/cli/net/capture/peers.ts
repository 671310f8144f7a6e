/** Turns the values of `--peer` into addresses. */
import { isIP } from "node:net";
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { bareAddress } from "../../../model/network/address.js";
import { CAPTURE_LIMITS } from "../../../model/network/capture-limits.js";
import { ownerTaskId } from "../../../model/sidecars.js";
import { findService, findTask, listTasks, serviceName, taskName } from "../../../operations/objects.js";
import { CommandError, UsageError } from "../../failure.js";
import type { Invocation } from "../../invocation.js";

/** @throws UsageError */
export function parsePeer(text: string, flag: string): string {
  if (isIP(text) === 0 ? /^[\w.-]+$/.test(text) : !text.includes("%")) return text;
  throw new UsageError(`${flag}: "${text}" is neither an IP address nor the name of a service`);
}

/** @throws ClientError */
export async function peerAddresses(invocation: Invocation, peers: readonly string[], task: Task): Promise<string[]> {
  const addresses = new Set<string>();
  for (const peer of peers)
    for (const address of isIP(peer) ? [peer] : await serviceAddresses(invocation, peer, task)) addresses.add(address);
  if (addresses.size <= CAPTURE_LIMITS.peers) return [...addresses];
  throw new CommandError(
    `--peer: ${addresses.size} addresses are more than the ${CAPTURE_LIMITS.peers} that a capture can filter by; use --port instead`,
  );
}

/** Returns the virtual IPs of a service and the addresses of its tasks, on the networks of the captured task. */
async function serviceAddresses(invocation: Invocation, name: string, captured: Task): Promise<string[]> {
  const connection = await invocation.connect();
  const service = await findService(connection, name);
  const tasks = await listTasks(connection, { serviceIds: [service.id] });
  // A sidecar has the addresses of the task whose namespace it shares.
  const ownerId = ownerTaskId(captured);
  const owner = ownerId === undefined ? captured : await findTask(connection, ownerId);
  const networks = new Set(owner.networks.map(({ network }) => network?.id));
  const virtual = (service.endpoint?.virtualIps ?? []).filter(({ networkId }) => networks.has(networkId));
  // The task's own addresses are in all of its packets.
  const attachments = tasks
    .filter(({ id, status }) => id !== owner.id && (status?.state ?? TaskState.NEW) <= TaskState.RUNNING)
    .flatMap((task) => task.networks.filter(({ network }) => networks.has(network?.id)));
  const addresses = [...virtual.map(({ addr }) => addr), ...attachments.flatMap((one) => one.addresses)].filter(
    Boolean,
  );
  if (addresses.length > 0) return addresses.map(bareAddress);
  throw new CommandError(
    `--peer: ${serviceName(service)} has no address on any network that ${taskName(captured)} is attached to; give --peer an IP address instead, or filter with --port`,
  );
}
