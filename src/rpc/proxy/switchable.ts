/** Creates a service that is served here while that is possible, and forwarded otherwise. This is decided at each call. */
import type {
  ServerDuplexStream,
  ServiceDefinition,
  UntypedHandleCall,
  UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { status } from "@grpc/grpc-js";
import type { CallProxy } from "./call-proxy.js";
import { type Method, type RawService, rawDefinition } from "./raw-service.js";

/**
 * Creates a service that decides for each call whether to serve or to forward it.
 * @param definition the service's own definition
 * @param local called for each call: returns the handlers that serve it here (as for `definition`), or undefined to forward it; a method without a
 * handler is forwarded too
 */
export function switchable(
  definition: ServiceDefinition,
  local: () => UntypedServiceImplementation | undefined,
  proxy: CallProxy,
): RawService {
  return {
    definition: rawDefinition(definition),
    implementation: Object.fromEntries(
      Object.entries(definition as Record<string, Method>).map(([name, method]) => {
        const forward = proxy.handler(method) as Handler;
        const handler: Handler = (call, answer) => {
          const localHandler = local()?.[name] as Handler | undefined;
          if (!localHandler) forward(call, answer);
          else if (decodeRequests(method, call, answer)) localHandler(call, answer);
        };
        return [name, handler as UntypedHandleCall];
      }),
    ),
  };
}

type Answer = ((error: object | null, ...rest: unknown[]) => void) | undefined;
type Handler = (call: Call, answer: Answer) => void;
/** To grpc-js every kind of call is an object of this type, or a part of one. */
type Call = ServerDuplexStream<unknown, unknown> & { request: unknown };

const DESERIALIZATION_ERROR = { code: status.INTERNAL, details: "Error deserializing request" };

/** Makes the call deliver messages instead of bytes. @returns false when it was ended because its request cannot be read */
function decodeRequests(method: Method, call: Call, answer: Answer): boolean {
  const refuse = () => {
    if (answer) answer(DESERIALIZATION_ERROR);
    else call.emit("error", DESERIALIZATION_ERROR);
  };
  if (!method.requestStream) {
    try {
      call.request = method.requestDeserialize(call.request as Buffer);
    } catch {
      refuse();
      return false;
    }
    return true;
  }
  // grpc-js pushes requests only after the handler has been called.
  const push = call.push.bind(call);
  call.push = (bytes: Buffer | null) => {
    if (bytes === null) return push(null);
    let message: unknown;
    try {
      message = method.requestDeserialize(bytes);
    } catch {
      refuse();
      return false;
    }
    return push(message);
  };
  return true;
}
