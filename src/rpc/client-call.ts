/** Makes unary calls as promises, each with a deadline. */
import {
  type CallOptions,
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { CHANNEL_OPTIONS } from "./transport-options.js";

/** One unary method of a generated service definition. */
export interface UnaryMethod<Request, Response> {
  readonly path: string;
  readonly requestSerialize: (value: Request) => Buffer;
  readonly responseDeserialize: (value: Buffer) => Response;
}

/** The timeout and the metadata of a call. */
export interface CallSettings {
  readonly timeoutMs: number;
  readonly metadata?: Metadata;
}

/**
 * Opens a channel to a server.
 * @param target "unix:/path" or "dns:host:port"
 * @param isOwnConnection whether its connection is not shared with other channels to the same target
 */
export function openChannel(
  target: string,
  credentials: ChannelCredentials,
  isOwnConnection = false,
  more: ChannelOptions = {},
): Client {
  const options = isOwnConnection ? { ...CHANNEL_OPTIONS, "grpc.use_local_subchannel_pool": 1 } : CHANNEL_OPTIONS;
  return new Client(target, credentials, { ...options, ...more });
}

/** Makes a unary call with a deadline. @throws ServiceError with the server's code and details, or DEADLINE_EXCEEDED, UNAVAILABLE */
export function callUnary<Request, Response>(
  client: Client,
  method: UnaryMethod<Request, Response>,
  request: Request,
  settings: CallSettings,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    const options: CallOptions = { deadline: Date.now() + settings.timeoutMs };
    client.makeUnaryRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      request,
      settings.metadata ?? new Metadata(),
      options,
      (error: ServiceError | null, response?: Response) => {
        if (error) reject(withPlainTimeout(error, settings.timeoutMs));
        else resolve(response as Response);
      },
    );
  });
}

/** Makes a unary call as {@link callUnary} does, and closes the channel. */
export const callAndClose: typeof callUnary = (client, ...call) =>
  callUnary(client, ...call).finally(() => client.close());

/** Replaces grpc-js's account of its internal steps. `tsctl setup` recognizes the first two words. */
function withPlainTimeout(error: ServiceError, timeoutMs: number): ServiceError {
  if (error.code !== status.DEADLINE_EXCEEDED || !error.details.startsWith("Deadline exceeded after")) return error;
  const details = `Deadline exceeded: no response within ${Math.round(timeoutMs) / 1000} s`;
  return Object.assign(error, { details, message: error.message.replace(error.details, details) });
}
