/**
 * Lets the leader make a deployment's calls in the name of its author. They pass the same handlers as a client's, and
 * each is checked against the author's certificate as it is at that moment.
 */
import { status } from "@grpc/grpc-js";
import { AddressCheckService } from "../../../../api/generated/tswarm/v1/address_check.js";
import type { Author } from "../../../../api/generated/tswarm/v1/history.js";
import { VolumeAccessService } from "../../../../api/generated/tswarm/v1/volumes.js";
import { type ClientCertificate, clientCertificates } from "../../../../model/labels/client-labels.js";
import { type Connection, RpcError } from "../../../../operations/connection.js";
import { callHandler, streamOfHandler } from "../../../../rpc/own-handlers.js";
import { type FailureStatus, failureStatus, permissionDenied, StatusError } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { LeaderContext } from "../../../feature.js";
import { type CallRule, LIMITED_CALLS } from "../../../serving/limited/calls.js";
import { Scope } from "../../../serving/limited/scope.js";

interface Method {
  readonly path: string;
  requestSerialize(request: unknown): Buffer;
  requestDeserialize(bytes: Buffer): unknown;
  responseDeserialize(bytes: Buffer): unknown;
}

const NODE_METHODS = [VolumeAccessService.findDirectories, AddressCheckService.checkTask];
const NODE_TIMEOUT_MS = 5000;

/** These say that the log is busy or the term is over, which is no failure of a deployment. */
const TEMPORARY: readonly status[] = [
  status.UNAVAILABLE,
  status.ABORTED,
  status.RESOURCE_EXHAUSTED,
  status.DEADLINE_EXCEEDED,
];

/** @returns undefined for an author without a certificate @throws StatusError when it was revoked */
export function certificateOf(
  read: StoreReader,
  author: Author | undefined,
  id?: string,
): ClientCertificate | undefined {
  if (author?.kind !== "certificate") return undefined;
  const found = clientCertificates(read.all("cluster")[0]?.spec?.annotations?.labels).find(
    ({ name }) => name === author.name,
  );
  if (found && (id === undefined || found.id === id)) return found;
  throw permissionDenied(`the client certificate ${author.name} was revoked`);
}

export function authorConnection(
  context: LeaderContext,
  author: Author | undefined,
  certificateId: string,
): Connection {
  const { store, features, handlerOf, caller } = context;
  const ifLimited = (path: string, apply: (rule: CallRule, scope: Scope) => unknown): unknown =>
    store.view((read) => {
      const limit = certificateOf(read, author, certificateId)?.limit;
      if (!limit) return undefined;
      const scope = new Scope(limit, read, features.all);
      const rule = LIMITED_CALLS.get(path);
      if (!rule) throw scope.refusal();
      return apply(rule, scope);
    });
  const allowed = (method: Method, request: unknown): unknown =>
    ifLimited(
      method.path,
      ({ checked }, scope) => checked && method.requestDeserialize(checked(method.requestSerialize(request), scope)),
    ) ?? request;
  /** Asks a node. Its errors become final ones: a node that does not answer must not make the leader retry. */
  const askNode = (method: Method, request: unknown, timeoutMs: number): Promise<unknown> =>
    caller.ask(method, request as { nodeId: string }, timeoutMs).catch((error: unknown) => {
      throw error instanceof StatusError ? new RpcError(error.message, error.code, error.refusal) : error;
    });
  async function call(method: Method, request: unknown, timeoutMs = NODE_TIMEOUT_MS): Promise<unknown> {
    const { path } = method;
    try {
      if (NODE_METHODS.some((one) => one.path === path))
        return await askNode(method, allowed(method, request), timeoutMs);
      const response = await callHandler(handlerOf(path)!, { path, author }, allowed(method, request));
      return ifLimited(path, ({ shown }, scope) => shown?.(response, scope)) ?? response;
    } catch (error) {
      throw clientError(error);
    }
  }
  async function* stream(method: Method, request: unknown, signal?: AbortSignal): AsyncIterable<unknown> {
    const { path } = method;
    try {
      yield* streamOfHandler(handlerOf(path)!, { path, author }, allowed(method, request), signal);
    } catch (error) {
      throw clientError(error);
    }
  }
  return { address: "this manager", call, stream } as unknown as Connection;
}

function clientError(error: unknown): unknown {
  if (error instanceof Error && !(error instanceof StatusError)) return error;
  const { code, details, refusal } = error instanceof StatusError ? failureStatus(error) : (error as FailureStatus);
  return TEMPORARY.includes(code) ? new StatusError(code, details) : new RpcError(details, code, refusal);
}
