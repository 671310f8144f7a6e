/** Holds what `init` and `join` share, the two commands that make this node a member of a swarm. */
import type { Command } from "commander";
import { LocalNodeService, LocalNodeState } from "../../api/generated/tswarm/v1/node.js";
import { type Connection, hasStatus } from "../../operations/connection.js";
import { Status } from "../../operations/rpc-status.js";
import { CommandError } from "../failure.js";
import { type FlagReader, nonEmpty } from "../flag-reader.js";
import { parseGatewaySubnet } from "../values/gateway-subnet.js";

const ALREADY = 'This node is already part of a swarm. Use "tsctl leave" to leave this swarm and join another one.';
const MEMBERS: readonly LocalNodeState[] = [
  LocalNodeState.NODE_PENDING,
  LocalNodeState.NODE_ACTIVE,
  LocalNodeState.NODE_LOCKED,
];

/** Adds the flags for this node's own addresses. */
export function addAddressFlags(command: Command): Command {
  return command
    .option("--advertise-addr <address>", "Advertised address (format: ADDRESS[:PORT] or INTERFACE[:PORT])")
    .option("--listen-addr <address>", "Listen address of a manager (default: 0.0.0.0:2377)")
    .option(
      "--data-path-addr <address>",
      "Address or interface for data path traffic (default: same as --advertise-addr)",
    )
    .option("--gateway-subnet <cidr>", "Subnet of this host's bridge tswarm0 (default: an unused one)");
}

/** Reads this node's own addresses; an empty one leaves the choice to the daemon. @throws UsageError */
export function readAddressFlags(flags: FlagReader) {
  const gatewaySubnet = flags.value("--gateway-subnet", parseGatewaySubnet);
  return {
    advertiseAddr: flags.value("--advertise-addr", nonEmpty) ?? "",
    listenAddr: flags.value("--listen-addr", nonEmpty) ?? "",
    dataPathAddr: flags.value("--data-path-addr", nonEmpty) ?? "",
    ...(gatewaySubnet && { gatewaySubnet }),
  };
}

/** Makes the node a member of a swarm; when it is one already, reports that in Docker's words. @throws CommandError */
export async function becomeMember<T>(node: Connection, call: () => Promise<T>): Promise<T> {
  try {
    return await call();
  } catch (error) {
    if (!hasStatus(error, Status.FAILED_PRECONDITION)) throw error;
    const { state } = await node.call(LocalNodeService.info, {});
    throw MEMBERS.includes(state) ? new CommandError(ALREADY) : error;
  }
}
