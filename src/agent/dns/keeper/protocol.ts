/**
 * What an agent and the keeper of its resolvers' sockets say to each other. An upgrade puts a new agent before an old keeper, so this must not change.
 *
 * A message is the inode number of a network namespace with the resolver's sockets in it. To an agent that connects, the keeper sends all that it
 * has, and then {@link DONE}. From then on the agent sends changes, where a message without sockets removes them, and the keeper answers each with DONE.
 */
import { join } from "node:path";
import { receiveMessage, sendMessage } from "../../../../native-bindings/descriptor-passing.js";
import { close } from "../../../../native-bindings/libc.js";

/** The descriptors of a resolver's sockets. */
export interface ResolverSockets {
  readonly udp: number;
  readonly tcp: number;
}

export interface KeeperMessage {
  readonly inode: number;
  readonly sockets?: ResolverSockets | undefined;
}

/** No namespace has this number. */
export const DONE = 0;
const MESSAGE_BYTES = 8;

export function keeperPath(runDir: string): string {
  return join(runDir, "resolvers.sock");
}

/** @throws SystemCallError */
export function send(connection: number, { inode, sockets }: KeeperMessage): void {
  const data = Buffer.alloc(MESSAGE_BYTES);
  data.writeBigUInt64LE(BigInt(inode));
  sendMessage(connection, data, sockets ? [sockets.udp, sockets.tcp] : []);
}

/** @returns undefined at the end of the connection @throws SystemCallError */
export function receive(connection: number): KeeperMessage | undefined {
  const { data, descriptors } = receiveMessage(connection, MESSAGE_BYTES, 2);
  const [udp, tcp] = descriptors;
  const sockets = udp !== undefined && tcp !== undefined ? { udp, tcp } : undefined;
  // A process that has reached its limit of descriptors may get only the first.
  if (!sockets && udp !== undefined) close(udp);
  return data.length < MESSAGE_BYTES ? undefined : { inode: Number(data.readBigUInt64LE()), sockets };
}

export function closeSockets(sockets: ResolverSockets | undefined): void {
  if (!sockets) return;
  close(sockets.udp);
  close(sockets.tcp);
}
