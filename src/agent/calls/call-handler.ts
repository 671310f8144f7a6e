/** The node's side of calls: a handler for each method of the services whose calls go to nodes. */

/** One method of a generated service definition. */
export interface CallMethod<Request, Response> {
  readonly path: string;
  readonly requestDeserialize: (bytes: Buffer) => Request;
  readonly responseSerialize: (value: Response) => Buffer;
}

/** A call whose messages are bytes. */
export interface ServedCall {
  /** The caller's requests, which are read only as fast as they are consumed. */
  readonly requests: AsyncIterable<Buffer>;
  /** Sends a response. Resolves when more can be sent; never while the caller reads nothing. */
  send(response: Buffer): Promise<void>;
  /** Aborted when the caller has disconnected. */
  readonly over: AbortSignal;
}

export interface CallHandler {
  /** The path of the method, such as "/tswarm.v1.TaskAccess/Exec". */
  readonly path: string;
  /** Whether its calls carry so much data that they must not share a connection with heartbeats. */
  readonly isBulk?: boolean;
  /** Serves a call. Resolves when everything is answered. @throws StatusError that the caller may read */
  serve(call: ServedCall): Promise<void>;
}

/** Builds the handler of a method with one request and one response. */
export function unaryHandler<Request, Response>(
  { path, requestDeserialize, responseSerialize }: CallMethod<Request, Response>,
  answer: (request: Request, over: AbortSignal) => Promise<Response>,
): CallHandler {
  return {
    path,
    async serve({ requests, send, over }) {
      for await (const bytes of requests) {
        await send(responseSerialize(await answer(requestDeserialize(bytes), over)));
        return;
      }
    },
  };
}

/** The caller as the handler of a streaming method sees it. */
export interface CallStream<Request, Response> {
  readonly requests: AsyncIterable<Request>;
  send(response: Response): Promise<void>;
  readonly over: AbortSignal;
}

/** Builds the handler of a bidirectional streaming method. */
export function streamHandler<Request, Response>(
  { path, requestDeserialize, responseSerialize }: CallMethod<Request, Response>,
  serve: (stream: CallStream<Request, Response>) => Promise<void>,
): CallHandler {
  async function* decoded(requests: AsyncIterable<Buffer>) {
    for await (const bytes of requests) yield requestDeserialize(bytes);
  }
  return {
    path,
    serve: ({ requests, send, over }) =>
      serve({ requests: decoded(requests), send: (response) => send(responseSerialize(response)), over }),
  };
}
