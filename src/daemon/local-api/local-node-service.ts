/** The gRPC service for administrators on the node's own host: it reports the node's state, and lets the node enter and leave clusters. */

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { LocalTasks } from "../../agent/access/local-tasks.js";
import {
  type GatewayStatus,
  type HostCheck,
  type InitClusterRequest,
  type InitClusterResponse,
  type JoinRequest,
  type JoinResponse,
  type LeaveClusterRequest,
  LocalNodeService,
  type NodeInfoResponse,
  type SetGatewayRequest,
  type StopTaskRequest,
} from "../../api/generated/tswarm/v1/node.js";
import { bundlePath } from "../../host/installation.js";
import type { Log } from "../../log/log.js";
import { unary } from "../../rpc/server-call.js";
import { failedPrecondition, invalidArgument, notFound, StatusError, unavailable } from "../../rpc/status-error.js";
import { JoinTokenError } from "../../security/pki/join-token.js";
import { AddressError } from "../addresses/choose.js";
import { HostFactsError } from "../addresses/host-addresses.js";
import { ForeignClusterError } from "../identity/fetch-root.js";
import { StartRefusedError } from "../node/start-plan.js";
import { localService } from "./local-server.js";

/** The node behind the service. It handles requests that change it one after the other. */
export interface LocalNodeHost {
  info(): Promise<NodeInfoResponse>;
  /** Initializes a cluster with this node as its first manager. @throws StatusError, or an Error with a message of one line */
  init(request: InitClusterRequest): Promise<InitClusterResponse>;
  join(request: JoinRequest): Promise<JoinResponse>;
  leave(isForced: boolean): Promise<void>;
  volumeNames(): Promise<readonly string[]>;
  gateway(): Promise<GatewayStatus>;
  /** @param chosen undefined to let the node find a subnet */
  setGateway(chosen: string | undefined): Promise<void>;
  /** The tasks of this node; undefined while it is in no cluster. */
  readonly tasks: LocalTasks | undefined;
}

export function localNodeService(host: LocalNodeHost, log: Log) {
  const handlers = {
    info: unary(() => host.info(), log),
    probeHost: unary(async () => ({ checks: await probeHost() }), log),
    init: unary((request: InitClusterRequest) => withStatusErrors(host.init(request)), log),
    join: unary((request: JoinRequest) => withStatusErrors(host.join(request)), log),
    leave: unary(async ({ force }: LeaveClusterRequest) => {
      const names = await host.volumeNames();
      await withStatusErrors(host.leave(force));
      return { leftVolumes: { names } };
    }, log),
    getGateway: unary(() => withStatusErrors(host.gateway()), log),
    setGateway: unary(
      ({ subnet }: SetGatewayRequest) => withStatusErrors(host.setGateway(subnet).then(() => ({}))),
      log,
    ),
    stopTask: unary(async ({ taskId, kill }: StopTaskRequest) => {
      if (!host.tasks) throw notFound(`task ${taskId} is not on this node`);
      await withStatusErrors(host.tasks.stop(taskId, kill));
      return {};
    }, log),
  };
  return localService(LocalNodeService, handlers, log);
}

/** The part of the service for callers that may read the node's state but not change it. */
export function localInfoService(host: Pick<LocalNodeHost, "info">, log: Log) {
  return localService(LocalNodeService, { info: unary(() => host.info(), log) }, log);
}

/** Converts any error to a gRPC status that keeps its message. */
export async function withStatusErrors<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof StatusError) throw error;
    const { message } = error as Error;
    const isInvalid = [AddressError, JoinTokenError, HostFactsError].some((kind) => error instanceof kind);
    if (isInvalid) throw invalidArgument(message);
    const isRefused = [ForeignClusterError, StartRefusedError].some((kind) => error instanceof kind);
    throw isRefused ? failedPrecondition(message) : unavailable(message);
  }
}

const PROGRAM = bundlePath("host-checks");
/** The timeout of the host checks. It is generous, because they create namespaces and may make the kernel load modules. */
const PROBE_TIMEOUT_MS = 30_000;

let running: Promise<readonly HostCheck[]> | undefined;

/** Checks in a process of its own what this daemon is permitted to do on its host. Concurrent callers share one run and its result. */
function probeHost(): Promise<readonly HostCheck[]> {
  running ??= probe().finally(() => {
    running = undefined;
  });
  return running;
}

async function probe(): Promise<readonly HostCheck[]> {
  const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM], { timeout: PROBE_TIMEOUT_MS });
  return JSON.parse(stdout) as readonly HostCheck[];
}
