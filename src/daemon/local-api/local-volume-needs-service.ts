/** Passes questions about this node's volumes and images from the daemon's socket on to the leader, because a worker has no control socket. */
import { type Client, type ServiceError, status } from "@grpc/grpc-js";
import { ImageNeedsService, LocalImageNeedsService } from "../../api/generated/tswarm/v1/images.js";
import { LocalNodeState } from "../../api/generated/tswarm/v1/node.js";
import { LocalVolumeNeedsService, VolumeNeedsService } from "../../api/generated/tswarm/v1/volume_needs.js";
import type { Log } from "../../log/log.js";
import { callUnary, type UnaryMethod } from "../../rpc/client-call.js";
import { unary } from "../../rpc/server-call.js";
import { StatusError, unavailable } from "../../rpc/status-error.js";
import { type LocalService, localService } from "./local-server.js";

/** The time limit of a call. It covers an election, because a manager waits for a leader before it answers. */
const TIMEOUT_MS = 15_000;

/** The node whose volumes the calls concern. */
export interface AskingNode {
  info(): Promise<{ readonly state: LocalNodeState }>;
  /** Connects to the manager of the agent's session; undefined until the agent has started. @throws Error before the first session */
  connectManager(): { readonly client: Client; readonly release: () => void } | undefined;
}

export function localVolumeNeedsService(node: AskingNode, log: Log): LocalService {
  const handlers = {
    listNeeded: relay(node, log, VolumeNeedsService.listNeeded, { reasons: {} }),
    forgetCopies: relay(node, log, VolumeNeedsService.forgetCopies, {}),
  };
  return localService(LocalVolumeNeedsService, handlers, log);
}

export function localImageNeedsService(node: AskingNode, log: Log): LocalService {
  const listNamed = relay(node, log, ImageNeedsService.listNamed, { images: [] });
  return localService(LocalImageNeedsService, { listNamed }, log);
}

/** @param nothing the answer in no cluster, and under Docker's leader */
function relay<Request, Response>(
  node: AskingNode,
  log: Log,
  method: UnaryMethod<Request, Response>,
  nothing: Response,
) {
  return unary(async (request: Request) => {
    let manager: ReturnType<AskingNode["connectManager"]>;
    try {
      manager = node.connectManager();
      if (manager) return await callUnary(manager.client, method, request, { timeoutMs: TIMEOUT_MS });
    } catch (error) {
      const { code = status.UNAVAILABLE, details, message } = error as Partial<ServiceError> & Error;
      if (code === status.UNIMPLEMENTED) return nothing;
      const isSilent = code === status.UNAVAILABLE || code === status.DEADLINE_EXCEEDED;
      throw isSilent ? unavailable("this node cannot reach the leader") : new StatusError(code, details || message);
    } finally {
      manager?.release();
    }
    if ((await node.info()).state === LocalNodeState.NODE_INACTIVE) return nothing;
    throw unavailable("this node has no connection to the cluster yet");
  }, log);
}
