/** The networks of the swarm. Those of the node's own engine are not known here. */

import { ControlService } from "../../../api/generated/docker/swarmkit/v1/control.js";
import { labelWarnings } from "../../../model/labels/label-faults.js";
import { predefinedNetwork } from "../../../model/network/node-local-networks.js";
import { readSubnetUse } from "../../../operations/address-use.js";
import { type Connection, hasStatus, RpcError, UnreachableError } from "../../../operations/connection.js";
import { releasesIfAny } from "../../../operations/history/releases.js";
import { listNetworks, networkName } from "../../../operations/objects.js";
import { Status } from "../../../operations/rpc-status.js";
import { ApiError } from "../../route.js";
import { toApiError } from "../api-errors.js";
import { NETWORK_STATUS_VERSION, networkFromJson, networkStatusToJson, networkToJson } from "../convert/network.js";
import { findNetwork } from "../find.js";
import type { Handlers } from "../handlers.js";
import { listRule, networkPruneRule } from "../network-filters.js";

const SCOPE = "swarm";

export const networkHandlers: Handlers = {
  "GET /networks": async (cluster, call) => {
    const select = listRule(call, false);
    const shown = select(await listNetworks(cluster.manager()));
    return { status: 200, body: shown.map((network) => networkToJson(network, call.version)) };
  },

  "POST /networks/create": async (cluster, call) => {
    const spec = networkFromJson((await call.json()) ?? {}, call.version);
    const name = spec.annotations?.name ?? "";
    const connection = cluster.manager();
    try {
      const { network } = await connection.call(ControlService.createNetwork, { spec });
      const warnings = labelWarnings("network", spec.annotations?.labels);
      return { status: 201, body: { Id: network?.id ?? "", Warning: warnings.join("; ") } };
    } catch (error) {
      // Docker's daemon looks at the name before all else.
      if (error instanceof RpcError && (await listNetworks(connection, { names: [name] })).length > 0) {
        throw new ApiError(409, `network with name ${name} already exists`);
      }
      if (spec.ingress && hasStatus(error, Status.FAILED_PRECONDITION)) {
        throw new ApiError(409, `rpc error: code = AlreadyExists desc = ${error.message}`);
      }
      throw await forbidden(error, () => cluster.node());
    }
  },

  "GET /networks/{id}": async (cluster, call) => {
    const given = call.params.id!;
    const scope = call.query.get("scope") ?? "";
    const missing = new ApiError(404, `network ${given} not found`);
    if (scope !== "" && scope !== SCOPE) throw missing;
    const network = await findNetwork(cluster.manager(), given);
    // Without `scope=swarm`, the name of a predefined network means the local engine's network.
    if (scope === "" && predefinedNetwork(network) && network.id !== given) throw missing;
    const subnets = call.version >= NETWORK_STATUS_VERSION ? await readSubnetUse(cluster.manager(), network.id) : [];
    return { status: 200, body: { ...networkToJson(network, call.version), ...networkStatusToJson(subnets) } };
  },

  "DELETE /networks/{id}": async (cluster, call) => {
    const connection = cluster.manager();
    const network = await findNetwork(connection, call.params.id!);
    if (predefinedNetwork(network)) {
      throw new ApiError(403, `${networkName(network)} is a pre-defined network and cannot be removed`);
    }
    await connection.call(ControlService.removeNetwork, { networkId: network.id, name: "" });
    return { status: 204 };
  },

  "POST /networks/prune": async (cluster, call) => {
    const isWanted = networkPruneRule(call, Date.now());
    const connection = cluster.manager();
    const released = new Set((await releasesIfAny(connection, "")).payloadIds);
    const deleted: string[] = [];
    for (const network of (await listNetworks(connection)).filter(isWanted)) {
      if (call.signal.aborted) break;
      if (released.has(network.id)) continue;
      try {
        await connection.call(ControlService.removeNetwork, { networkId: network.id, name: "" });
        deleted.push(networkName(network));
      } catch (error) {
        // The managers know what is in use on any node, and refuse to remove it.
        const code = error instanceof RpcError ? error.code : undefined;
        if (code !== Status.FAILED_PRECONDITION && code !== Status.NOT_FOUND) throw error;
      }
    }
    return { status: 200, body: { NetworksDeleted: deleted } };
  },
};

/** Converts an error of network creation, the only route for which Docker's daemon reports a missing manager with 403 instead of 503. */
async function forbidden(error: unknown, node: () => Connection): Promise<unknown> {
  const known = await toApiError(error, node);
  const isUnreachable = error instanceof UnreachableError && known instanceof ApiError && known.status === 503;
  return isUnreachable ? new ApiError(403, known.message) : known;
}
