/** Collects the facts about the node that tsctl runs on, for the probes. */

import { CAService } from "../../../api/generated/docker/swarmkit/v1/ca.js";
import { ControlService } from "../../../api/generated/docker/swarmkit/v1/control.js";
import type { NodeInfoResponse } from "../../../api/generated/tswarm/v1/node.js";
import { Channel, type TlsSettings } from "../../../client/rpc/channel.js";
import { CallFailure, ConnectError } from "../../../client/rpc/errors.js";
import { localSockets } from "../../../model/nodes/local-sockets.js";
import { ClientError } from "../../../operations/failure.js";
import { currentCluster, listNodes } from "../../../operations/objects.js";
import { UsageError } from "../../failure.js";
import type { Invocation } from "../../invocation.js";
import { parseSocketAddress } from "../../socket-address.js";
import { agentIdentity } from "./certificate-probes.js";
import type { ManagerReply, SecurityProbeContext } from "./context.js";
import { processAt } from "./processes.js";

/** The timeout for a call to a manager: enough for a TLS handshake on a slow link, without an unreachable one delaying the report for long. */
const CALL_TIMEOUT_MS = 10_000;

/** Collects the facts about this node. @param info the daemon's answer, undefined when it does not answer */
export async function thisNode(
  invocation: Invocation,
  info: NodeInfoResponse | undefined,
): Promise<SecurityProbeContext> {
  const { socket } = invocation.settings;
  if (socket.kind !== "unix") throw new UsageError("cannot check a remote manager; omit --socket");
  const sockets = localSockets(info?.controlSocket || socket.path);
  const context: SecurityProbeContext = {
    nowMs: invocation.terminal.now(),
    sockets,
    info,
    agent: processAt(sockets.node),
    manager: processAt(sockets.control),
    ...(info?.controlAvailable ? await swarmOf(invocation) : NO_SWARM),
    ask: (address, what, as) => askManager(address, what, as === "agent" ? () => agentIdentity(context) : undefined),
  };
  return context;
}

const NO_SWARM = { swarm: undefined, swarmError: "" };

async function swarmOf(invocation: Invocation): Promise<Pick<SecurityProbeContext, "swarm" | "swarmError">> {
  const connection = await invocation.connect();
  try {
    const [cluster, nodes] = await Promise.all([currentCluster(connection), listNodes(connection)]);
    return { swarm: { cluster, nodes }, swarmError: "" };
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return { swarm: undefined, swarmError: error.message };
  }
}

/** Calls a manager. @param identity the certificate to present; undefined to present none and to accept any certificate of the manager */
export async function askManager(
  address: string,
  what: "root" | "nodes",
  identity: (() => TlsSettings | undefined) | undefined,
): Promise<ManagerReply> {
  const skewTo = (timeMs: number | undefined) => (timeMs === undefined ? undefined : timeMs - Date.now());
  let channel: Channel | undefined;
  try {
    const tls = identity?.();
    if (identity && !tls) return { outcome: "unreachable", reason: "this node has no certificate", skewMs: undefined };
    channel = new Channel(parseSocketAddress(`tcp://${address}`, "manager"), tls);
    const { path } = what === "root" ? CAService.getRootCaCertificate : ControlService.listNodes;
    // Both requests are empty messages.
    const { serverTimeMs } = await channel.call(path, Buffer.alloc(0), CALL_TIMEOUT_MS);
    return { outcome: "answered", reason: "", skewMs: skewTo(serverTimeMs) };
  } catch (error) {
    if (error instanceof CallFailure)
      return { outcome: "refused", reason: error.details, skewMs: skewTo(error.serverTimeMs) };
    if (error instanceof ConnectError || error instanceof UsageError)
      return { outcome: "unreachable", reason: error.message, skewMs: undefined };
    throw error;
  } finally {
    channel?.close();
  }
}
