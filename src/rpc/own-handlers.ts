/** Calls handlers of this process as a server would. Requests and responses are neither encoded nor copied. */
import { PassThrough } from "node:stream";
import { Metadata, type status, type UntypedHandleCall } from "@grpc/grpc-js";
import { type CallContext, rememberCallContext } from "./server-call.js";

export interface CallFailure {
  readonly code: status;
  readonly details: string;
}

type Origin = Pick<CallContext, "path" | "author">;
type Handler = (call: object, answer?: (failure: CallFailure | null, response: unknown) => void) => void;

/** @throws CallFailure */
export function callHandler(handler: UntypedHandleCall, origin: Origin, request: unknown): Promise<unknown> {
  return new Promise((resolve, reject) =>
    (handler as Handler)(callOf(origin, request), (failure, response) =>
      failure ? reject(failure) : resolve(response),
    ),
  );
}

/** Yields the responses of a stream until it ends, or the signal is aborted. @throws CallFailure */
export async function* streamOfHandler(
  handler: UntypedHandleCall,
  origin: Origin,
  request: unknown,
  signal?: AbortSignal,
): AsyncIterable<unknown> {
  const call = Object.assign(new PassThrough({ objectMode: true, signal }), callOf(origin, request));
  (handler as Handler)(call);
  try {
    yield* call;
  } finally {
    call.emit("cancelled");
  }
}

function callOf(origin: Origin, request: unknown): object {
  const metadata = new Metadata();
  rememberCallContext({ ...origin, metadata, peer: "" });
  return { request, metadata, getPath: () => origin.path };
}
