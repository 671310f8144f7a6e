/** Gives the routes of a read-only client the answers that a manager gives a read-only certificate. */
import { getOrAdd } from "../../async/get-or-add.js";
import { HIDDEN_ANSWERS } from "../../model/secrets/hidden-answers.js";
import type { Connection } from "../../operations/connection.js";

/** The caches of responses and the feed of events tell connections apart, so all readers share one. */
const readers = new WeakMap<Connection, Connection>();

export function withHiddenValues(connection: Connection): Connection {
  return getOrAdd(readers, connection, () => {
    const call: Connection["call"] = (method, request, timeoutMs) =>
      connection.call(hiding(method), request, timeoutMs);
    const stream: Connection["stream"] = (method, request, signal) =>
      connection.stream(hiding(method), request, signal);
    return Object.create(connection, { call: { value: call }, stream: { value: stream } }) as Connection;
  });
}

/** Some routes decode responses in their own way, so they get bytes again. */
function hiding<Method extends { readonly path: string; responseDeserialize(bytes: Buffer): unknown }>(
  method: Method,
): Method {
  const rule = HIDDEN_ANSWERS.get(method.path);
  if (!rule) return method;
  return {
    ...method,
    responseDeserialize: (bytes: Buffer) => method.responseDeserialize(rule.encode(rule.hide(bytes))),
  };
}
