import { type handleUnaryCall, Metadata, type UntypedHandleCall } from "@grpc/grpc-js";
import type { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type CallContext, unary } from "../../rpc/server-call.js";
import { invalidArgument } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import type { ExternalSigner } from "../ca/cluster-signer.js";
import type { Authorities } from "../ca/rotation/desired-root.js";
import { existing } from "../calls/refusals.js";
import type { AnswerOf, RequestOf } from "../calls/unary-service.js";
import { writing } from "../calls/write-error.js";
import type { Dependencies } from "../dependencies.js";
import type { WriteContext } from "./hooks.js";
import { checkId } from "./validation/name.js";

/** The part of Raft that the Control API needs. */
export interface ControlLog {
  isMember(nodeId: string): boolean;
  /** Returns whether the reachable managers would still be a quorum without this one. */
  canRemove(nodeId: string): boolean;
  /** Resolves when the store contains everything that was acknowledged anywhere before. @throws RaftError */
  readBarrier(): Promise<void>;
  /** Returns for how many milliseconds there has been no leader, as far as this manager knows; 0 while there is one. */
  leaderlessMs(): number;
}

/** The control context is what the calls of the Control API work with. */
export interface ControlContext extends WriteContext, Dependencies<"random" | "causeOf" | "log"> {
  readonly raft: ControlLog;
  /** The external authorities that hold the root's key. */
  readonly authorities: Authorities & ExternalSigner;
}

export type Methods = Readonly<Record<string, UntypedHandleCall>>;

/** This key in a call's metadata demands an answer that reflects everything that was acknowledged before the call. */
const READ_KEY = "tswarm-read";
const LINEARIZABLE = "linearizable";
/** This key in an answer's trailing metadata is the minimum version of the store that the answer reflects. */
export const VERSION_KEY = "tswarm-version";
/**
 * This key in an answer's trailing metadata is sent while there is no leader: it says for how many milliseconds that has been so, and the answer may
 * be as old.
 */
const LEADERLESS_KEY = "tswarm-leaderless-ms";

/** Creates the handler of an API call. When the store rejects a change, the call fails with the code that clients expect. */
export function control<Request, Response>(
  context: ControlContext,
  handler: (request: Request, call: CallContext) => Response | Promise<Response>,
): UntypedHandleCall {
  const { raft, log } = context;
  const answer = unary(
    (request: Request, call) =>
      writing(async () => {
        if (call.metadata.get(READ_KEY)[0] === LINEARIZABLE) await raft.readBarrier();
        return handler(request, call);
      }),
    log,
  );
  const handle: handleUnaryCall<Request, Response> = (call, callback) =>
    answer(call, (error, response) => callback(error, response, error ? undefined : trailerOf(context)));
  return handle as UntypedHandleCall;
}

/** Creates the handler of a call that changes something. It gets a context with the cause, which it passes on to the store. */
export function controlWrite<Request, Response>(
  context: ControlContext,
  handler: (context: ControlContext, request: Request) => Promise<Response>,
): UntypedHandleCall {
  return control(context, (request: Request, call) => handler({ ...context, cause: context.causeOf?.(call) }, request));
}

type Api = typeof ControlService;
type Handlers = {
  readonly [Name in keyof Api]?: (context: ControlContext, request: RequestOf<Api[Name]>) => AnswerOf<Api[Name]>;
};

/** Creates the handlers of methods of the Control API: of those that only read, and of those that change something. */
export function controlMethods(context: ControlContext, reads: Handlers, writes: Handlers): Methods {
  const entries = (handlers: Handlers) => Object.entries(handlers) as [string, Parameters<typeof controlWrite>[1]][];
  return Object.fromEntries([
    ...entries(reads).map(([name, read]) => [name, control(context, (request) => read(context, request))]),
    ...entries(writes).map(([name, write]) => [name, controlWrite(context, write)]),
  ]);
}

function trailerOf({ store, raft }: ControlContext): Metadata {
  const trailer = new Metadata();
  trailer.set(VERSION_KEY, String(store.version));
  const leaderlessMs = raft.leaderlessMs();
  if (leaderlessMs > 0) trailer.set(LEADERLESS_KEY, String(Math.round(leaderlessMs)));
  return trailer;
}

/** Returns the object with the version that the client has seen. @throws StatusError (INVALID_ARGUMENT) when the client names none */
export function atVersion<T extends { readonly meta: { readonly version: unknown } | undefined }>(
  object: T,
  version: { readonly index: number } | undefined,
): T {
  if (!version)
    throw invalidArgument(
      "invalid argument: the version of the object to update is missing; read the object first, and send its current version with the update",
    );
  return { ...object, meta: { ...object.meta, version } };
}

/** @throws StatusError (INVALID_ARGUMENT, NOT_FOUND) */
export function findService(read: StoreReader, id: string): Service {
  return existing(read, "service", checkId("service", id));
}
