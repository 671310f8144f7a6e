/** Passes questions about this node's volumes and images from the daemon's socket on to the leader, because a worker has no control socket. */
import { type Client, type ServiceError, status } from "@grpc/grpc-js";
import { ImageNeedsService, LocalImageNeedsService } from "../../api/generated/tswarm/v1/images.js";
import { LocalNodeState } from "../../api/generated/tswarm/v1/node.js";
import {
  type ListNeededRequest,
  LocalVolumeNeedsService,
  VolumeNeedsService,
} from "../../api/generated/tswarm/v1/volume_needs.js";
import type { Log } from "../../log/log.js";
import { HAS_TASK_FILES } from "../../model/volumes/volume-needs.js";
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
  /** Selects the anonymous volumes in which this node's tasks have left files. The leader does not know most of them. */
  writtenVolumes(names: readonly string[]): Promise<readonly string[]>;
}

export function localVolumeNeedsService(node: AskingNode, log: Log): LocalService {
  const askLeader = relay(node, VolumeNeedsService.listNeeded, { reasons: {} });
  const handlers = {
    listNeeded: unary(async (request: ListNeededRequest) => {
      const written = request.isByName ? [] : await node.writtenVolumes(request.names);
      const { reasons } = await askLeader(request);
      return { reasons: { ...Object.fromEntries(written.map((name) => [name, HAS_TASK_FILES])), ...reasons } };
    }, log),
    forgetCopies: unary(relay(node, VolumeNeedsService.forgetCopies, {}), log),
  };
  return localService(LocalVolumeNeedsService, handlers, log);
}

export function localImageNeedsService(node: AskingNode, log: Log): LocalService {
  const listNamed = unary(relay(node, ImageNeedsService.listNamed, { images: [] }), log);
  return localService(LocalImageNeedsService, { listNamed }, log);
}

/** @param nothing the answer in no cluster, and under Docker's leader */
function relay<Request, Response>(node: AskingNode, method: UnaryMethod<Request, Response>, nothing: Response) {
  return async (request: Request): Promise<Response> => {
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
  };
}
