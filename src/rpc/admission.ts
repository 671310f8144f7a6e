/** Interceptors that every call of a server passes before its handler, streams included, as soon as its headers have arrived. */
import {
  type Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
} from "@grpc/grpc-js";
import { type CallContext, contextOf, type DefectLog, rememberCallContext, statusOf } from "./server-call.js";
import { resourceExhausted } from "./status-error.js";

/**
 * Creates an interceptor, for the `interceptors` of a server's options, that decides which calls are admitted.
 * @param admit throws a StatusError for a caller that is not permitted
 * @param maxHeaderBytes limits the headers of a call: HTTP/2 lets half a megabyte through, which each call would hold
 */
export function admission(
  admit: (context: CallContext) => void,
  maxHeaderBytes: number,
  log: DefectLog,
): ServerInterceptor {
  return createInterceptor((method, call, metadata) => {
    const context = checkedContext(method, call, metadata, maxHeaderBytes);
    admit(context);
    return context;
  }, log);
}

/**
 * Creates an interceptor like {@link admission} for people with client certificates. Their calls count as if they were made on this host.
 * @param admit also returns the name of the certificate
 */
export function clientAdmission(
  admit: (context: CallContext) => string,
  maxHeaderBytes: number,
  log: DefectLog,
): ServerInterceptor {
  return createInterceptor((method, call, metadata) => {
    const context = checkedContext(method, call, metadata, maxHeaderBytes);
    return { path: context.path, metadata, peer: context.peer, isLocal: true, clientName: admit(context) };
  }, log);
}

/**
 * Creates an interceptor for a server on a unix socket. Its calls are made on this host, by users that may open the socket.
 * @param socket its path
 */
export function localAdmission(socket: string, log: DefectLog): ServerInterceptor {
  return createInterceptor(({ path }, _call, metadata) => ({ path, metadata, peer: socket, isLocal: true }), log);
}

/** Returns the context of a call whose headers are within the size limit. @throws StatusError RESOURCE_EXHAUSTED */
function checkedContext(
  { path }: { readonly path: string },
  call: ServerInterceptingCallInterface,
  metadata: Metadata,
  maxHeaderBytes: number,
): CallContext {
  if (headerBytes(metadata) > maxHeaderBytes) {
    throw resourceExhausted(`the request headers are larger than ${maxHeaderBytes} bytes`);
  }
  return contextOf({
    getPath: () => path,
    metadata,
    getPeer: () => call.getPeer(),
    getAuthContext: () => call.getAuthContext(),
  });
}

function headerBytes(metadata: Metadata): number {
  let bytes = 0;
  const headers = metadata.toHttp2Headers();
  for (const name in headers) {
    bytes += name.length;
    const values = headers[name];
    if (typeof values === "string") bytes += values.length;
    else if (Array.isArray(values)) for (const value of values) bytes += value.length;
  }
  return bytes;
}

function createInterceptor(
  contextFor: (
    method: { readonly path: string },
    call: ServerInterceptingCallInterface,
    metadata: Metadata,
  ) => CallContext,
  log: DefectLog,
): ServerInterceptor {
  return (method, call) =>
    new ServerInterceptingCall(call, {
      start: (begin) =>
        begin({
          onReceiveMetadata: (metadata, proceed) => {
            try {
              rememberCallContext(contextFor(method, call, metadata));
            } catch (error) {
              call.sendStatus(statusOf(error, method.path, log));
              return;
            }
            proceed(metadata);
          },
        }),
    });
}
