/** Serves the containers that users start with `docker run` on networks of the cluster, on the daemon's own socket. */

import { attachedNetworks } from "../../agent/access/local-networks.js";
import { AttachmentRequestError } from "../../agent/attachments/attached-container.js";
import { AttachmentError } from "../../agent/attachments/attachment-calls.js";
import type { ContainerAttachments, ListedContainer } from "../../agent/attachments/container-attachments.js";
import { EngineError } from "../../agent/engine/engine-error.js";
import { TaskError } from "../../agent/runtime/contract.js";
import { NetworkAttachmentConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  AttachedContainer,
  LocalContainersService,
  type SetNetworksRequest,
} from "../../api/generated/tswarm/v1/attachment.js";
import type { Log } from "../../log/log.js";
import { linksIn, linksOption } from "../../model/network/container-links.js";
import { unary } from "../../rpc/server-call.js";
import { failedPrecondition, invalidArgument, unavailable } from "../../rpc/status-error.js";
import { type LocalService, localService } from "./local-server.js";

/**
 * Returns the gRPC service that lists standalone containers and sets their networks.
 * @param attachments returns undefined while the node is in no cluster, or has no engine
 */
export function localContainersService(attachments: () => ContainerAttachments | undefined, log: Log): LocalService {
  const handlers = {
    setNetworks: unary(
      async ({ containerId, networkMode: mode, networks: configs, known, engineConnects }: SetNetworksRequest) => {
        const here = attachments();
        if (!here) throw failedPrecondition("this node cannot attach containers to networks");
        const networks = configs.map(({ target, aliases, addresses, driverAttachmentOpts }) => {
          const links = linksIn(driverAttachmentOpts);
          return { target, aliases, addresses, ...(links.length > 0 && { links }) };
        });
        try {
          await here.setNetworks(containerId, { mode, networks, known, isEngineConnecting: engineConnects === true });
        } catch (error) {
          const isRefusal = [AttachmentRequestError, AttachmentError, TaskError].some((kind) => error instanceof kind);
          if (isRefusal) throw invalidArgument((error as Error).message);
          throw error instanceof EngineError ? unavailable(error.message) : error;
        }
        return {};
      },
      log,
    ),
    list: unary(async () => ({ containers: (attachments()?.list() ?? []).map(toMessage) }), log),
  };
  return localService(LocalContainersService, handlers, log);
}

function toMessage({ container, attachments }: ListedContainer): AttachedContainer {
  const { id: containerId, name, mode: networkMode, networks, ports, known = [] } = container;
  return AttachedContainer.fromPartial({
    containerId,
    name,
    networkMode,
    networks: networks.map(({ target, aliases, addresses, links = [] }) =>
      NetworkAttachmentConfig.fromPartial({
        target,
        aliases: [...aliases],
        addresses: [...addresses],
        driverAttachmentOpts: linksOption(links),
      }),
    ),
    attached: attachments.flatMap(attachedNetworks),
    known: [...known],
    ports: [...ports],
  });
}
