/**
 * Proxies calls to nodes while this manager leads. A node is notified of a call over its link and opens a stream for it, which is piped to the caller's.
 * The manager decodes only the first message, which names the node.
 */

import type { ServiceDefinition, UntypedHandleCall, UntypedServiceImplementation } from "@grpc/grpc-js";
import { TASK_ACCESS } from "../../api/access-services.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { CallAnswer } from "../../api/generated/tswarm/v1/access.js";
import { AccessLogService } from "../../api/generated/tswarm/v1/access_log.js";
import { AddressCheckService } from "../../api/generated/tswarm/v1/address_check.js";
import { ComposeProjectsService } from "../../api/generated/tswarm/v1/compose_projects.js";
import { ConnectionCheckService } from "../../api/generated/tswarm/v1/connection_check.js";
import { NodeDepartureService } from "../../api/generated/tswarm/v1/departure.js";
import { FailureLogsService } from "../../api/generated/tswarm/v1/failure_logs.js";
import { ImageAccessService } from "../../api/generated/tswarm/v1/images.js";
import { NodeMembersService } from "../../api/generated/tswarm/v1/members.js";
import { NodeReportsService } from "../../api/generated/tswarm/v1/node_reports.js";
import { OneOffAccessService } from "../../api/generated/tswarm/v1/one_off.js";
import { NetworkProbeService } from "../../api/generated/tswarm/v1/probe.js";
import { SurvivorsService } from "../../api/generated/tswarm/v1/recovery.js";
import { TaskCaptureService } from "../../api/generated/tswarm/v1/task_capture.js";
import { TaskTrafficService } from "../../api/generated/tswarm/v1/task_traffic.js";
import { UsageHistoryService } from "../../api/generated/tswarm/v1/usage.js";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import type { UnaryMethod } from "../../rpc/client-call.js";
import type { Method } from "../../rpc/proxy/raw-service.js";
import { contextOf, statusOf } from "../../rpc/server-call.js";
import {
  failedPrecondition,
  invalidArgument,
  notFound,
  resourceExhausted,
  StatusError,
  unavailable,
} from "../../rpc/status-error.js";
import type { Cause } from "../../store/cause.js";
import { newObjectId } from "../../store/object-id.js";
import { existing } from "../calls/refusals.js";
import type { Dependencies } from "../dependencies.js";
import type { LinkService } from "../link/link-service.js";
import { RECORDED_CALLS } from "./access-events.js";
import { AccessRecorder } from "./access-recorder.js";
import { type Answer, type Call, IncomingCall } from "./incoming-call.js";
import { type NodeCaller, ownCall } from "./own-call.js";
import { ownStream, type StreamingCaller } from "./own-stream.js";
import { type NodeStream, PipedCall } from "./piped-call.js";

/** The services whose calls go to nodes. Each first message names the node in its field `nodeId`. */
export const NODE_SERVICES: readonly ServiceDefinition[] = [
  TASK_ACCESS,
  OneOffAccessService,
  VolumeAccessService,
  TaskCaptureService,
  ImageAccessService,
  NetworkProbeService,
  ConnectionCheckService,
  NodeMembersService,
  AccessLogService,
  FailureLogsService,
  NodeReportsService,
  NodeDepartureService,
  UsageHistoryService,
  ComposeProjectsService,
  TaskTrafficService,
  AddressCheckService,
  SurvivorsService,
];

/** Their methods that change nothing. */
export const NODE_READS: readonly string[] = [
  "usage",
  "processes",
  "list",
  "view",
  "readLines",
  "get",
  "sample",
  "follow",
];

export interface NodeCallsOptions extends Dependencies<"store" | "clock" | "random" | "identity" | "causeOf" | "log"> {
  readonly links: Pick<LinkService, "call">;
}

/** The limit on concurrent calls to one node. Each may be a running command, so it allows many users but keeps a runaway client from exhausting the node. */
const MAX_CALLS_PER_NODE = 64;
/** How long a call waits for the node's link, which takes a few seconds to be established after a leader change or a restart of the agent. */
const LINK_TIMEOUT_MS = 8000;
/** The calls that do not wait for it, since their callers would rather go without the answer. */
const HURRIED: readonly string[] = Object.values(AddressCheckService).map(({ path }) => path);
/** How long a caller or a node may take to send its first message. That needs one round trip, so only a stalled peer takes this long. */
const ANSWER_TIMEOUT_MS = 10_000;

/** An open call is on its way to a node, or has reached it. */
interface OpenCall {
  readonly nodeId: string;
  readonly nodeName: string;
  readonly caller: IncomingCall;
  readonly first: Buffer;
  joined?: PipedCall;
}

export class NodeCalls implements NodeCaller, StreamingCaller {
  /** The handlers of each service whose calls go to nodes; they expect requests as bytes. */
  readonly services: ReadonlyMap<ServiceDefinition, UntypedServiceImplementation>;
  readonly #options: NodeCallsOptions;
  readonly #open = new Map<string, OpenCall>();
  readonly #recorder: AccessRecorder;
  #stopReason: StatusError | undefined;

  constructor(options: NodeCallsOptions) {
    this.#options = options;
    this.#recorder = new AccessRecorder(options);
    this.services = new Map(NODE_SERVICES.map((definition) => [definition, this.#service(definition)]));
  }

  /** Creates the handlers of tswarm.v1.NodeCalls. */
  answers(): UntypedServiceImplementation {
    return { answer: ((stream: NodeStream) => this.#handleNodeStream(stream)) as UntypedHandleCall };
  }

  ask<Request extends { readonly nodeId: string }, Response>(
    method: UnaryMethod<Request, Response>,
    request: Request,
    timeoutMs: number,
  ): Promise<Response> {
    const limit = { clock: this.#options.clock, timeoutMs };
    return ownCall(method, request, limit, (definition, call) => void this.#handleCall(definition, call));
  }

  stream<Request, Response>(
    method: UnaryMethod<Request, Response>,
    requests: AsyncIterable<Request> | readonly Request[],
    stallMs: number,
  ): AsyncGenerator<Response> {
    const limit = { clock: this.#options.clock, stallMs };
    return ownStream(method, requests, limit, (definition, call) => void this.#handleCall(definition, call));
  }

  stop(reason: Error): void {
    this.#stopReason = reason instanceof StatusError ? reason : unavailable(reason.message);
    for (const id of [...this.#open.keys()]) this.#end(id, this.#stopReason);
  }

  #service(definition: ServiceDefinition): UntypedServiceImplementation {
    return Object.fromEntries(
      Object.entries(definition as Record<string, Method>).map(([name, method]) => {
        const handler = (call: Call, answer: Answer) =>
          void this.#handleCall(method, new IncomingCall(method, call, answer), () =>
            this.#options.causeOf?.(contextOf(call)),
          );
        return [name, handler as unknown as UntypedHandleCall];
      }),
    );
  }

  /** @param causeOf tells who calls; absent for the leader's own calls */
  async #handleCall(method: Method, caller: IncomingCall, causeOf?: () => Cause | undefined): Promise<void> {
    const { random, links, clock, log } = this.#options;
    const id = newObjectId(random);
    try {
      const cancelTimeout = clock.after(ANSWER_TIMEOUT_MS, () =>
        caller.end(invalidArgument("the request does not specify a node")),
      );
      caller.onGone(cancelTimeout);
      const first = await caller.first();
      cancelTimeout();
      if (this.#stopReason) throw this.#stopReason;
      if (!first)
        throw invalidArgument(
          "the request was not passed on to a node, because the client's connection ended too early; try the command again",
        );
      const node = this.#nodeOf(method, first);
      this.#open.set(id, { ...node, caller, first });
      caller.onGone(() => this.#open.delete(id));
      if (causeOf && method.path in RECORDED_CALLS) {
        await this.#record(method, first, caller, causeOf());
        if (!this.#open.has(id)) return;
      }
      const waitMs = HURRIED.includes(method.path) ? 0 : LINK_TIMEOUT_MS;
      const outcome = await links.call(node.nodeId, { id, method: method.path }, waitMs);
      if (outcome === "away") throw unavailable(`node ${node.nodeName} is not connected to the managers`);
      const timeoutError = unavailable(`node ${node.nodeName} did not respond within ${ANSWER_TIMEOUT_MS / 1000} s`);
      const cancel = clock.after(ANSWER_TIMEOUT_MS, () => {
        if (!this.#open.get(id)?.joined) this.#end(id, timeoutError);
      });
      caller.onGone(cancel);
    } catch (error) {
      const { code, details } = statusOf(error, method.path, log);
      this.#open.delete(id);
      caller.end(new StatusError(code, details));
    }
  }

  async #record(method: Method, first: Buffer, caller: IncomingCall, cause: Cause | undefined): Promise<void> {
    const { when, repeats, describe } = RECORDED_CALLS[method.path]!;
    const event = this.#options.store.view((read) => describe(readRequest(method, first) as never, read));
    const record = () => this.#recorder.record(event ? [event] : [], cause, repeats);
    if (when === "before") await record();
    else caller.beforeSuccess(record);
  }

  /** Finds the node that the call is for. @throws StatusError when the first message names no node that can be called */
  #nodeOf(method: Method, first: Buffer): Pick<OpenCall, "nodeId" | "nodeName"> {
    const { nodeId } = readRequest(method, first);
    if (!nodeId) throw invalidArgument("the request does not specify a node");
    const node = this.#options.store.view((read) => existing(read, "node", nodeId));
    const nodeName = node.description?.hostname || nodeId;
    if (isDockerNode(node.description)) {
      throw failedPrecondition(
        `node ${nodeName} runs Docker instead of tswarm, and does not support this request; use the docker command on that host`,
      );
    }
    if (node.status?.state === NodeState.DOWN) throw unavailable(`node ${nodeName} is down`);
    let count = 0;
    for (const open of this.#open.values()) if (open.nodeId === nodeId) count++;
    if (count >= MAX_CALLS_PER_NODE) {
      throw resourceExhausted(`${count} requests to node ${nodeName} are already in progress: try again later`);
    }
    return { nodeId, nodeName };
  }

  #handleNodeStream(stream: NodeStream): void {
    const { identity, clock, log } = this.#options;
    const refuse = (error: unknown) => {
      cancel();
      stream.emit("error", statusOf(error, contextOf(stream).path, log));
    };
    const cancel = clock.after(ANSWER_TIMEOUT_MS, () =>
      refuse(invalidArgument("the node began to answer, but sent nothing before the timeout; try the command again")),
    );
    stream.on("cancelled", cancel);
    stream.once("data", ({ part }: CallAnswer) => {
      cancel();
      stream.pause();
      try {
        const { nodeId } = identity.identify(contextOf(stream));
        const open = part?.$case === "callId" ? this.#open.get(part.value) : undefined;
        if (!open || open.nodeId !== nodeId || open.joined) throw notFound("no pending call has this ID");
        open.joined = new PipedCall(open.caller, stream, open.nodeName);
        open.joined.start(open.first);
      } catch (error) {
        refuse(error);
      }
    });
  }

  #end(id: string, reason: StatusError): void {
    const open = this.#open.get(id);
    this.#open.delete(id);
    (open?.joined ?? open?.caller)?.end(reason);
  }
}

function readRequest(method: Method, bytes: Buffer): { readonly nodeId?: string } {
  try {
    return method.requestDeserialize(bytes) as { readonly nodeId?: string };
  } catch {
    throw invalidArgument(
      "the manager cannot decode the request; if tsctl sent the request, please report that as a bug in tswarm",
    );
  }
}
