/**
 * Delays the bytes of connections, for kernels without netem. TCP ends at the relay, so this shows what the windows of HTTP/2 cost, and not TCP's
 * slow start.
 */
import type { Server, Socket } from "node:net";
import { connectTcp, listenTcp, openNamespace } from "../../netns/index.js";

/** Far more than any window, so that the relay limits nothing. */
const MAX_HELD_BYTES = 64 << 20;

/** Listens on the same port of a namespace's loopback. */
export async function startDelayRelay(
  namespaceName: string,
  to: { readonly address: string; readonly port: number },
  roundTripMs: number,
): Promise<Server> {
  using namespace = openNamespace(namespaceName);
  return await listenTcp(namespace, { address: "127.0.0.1", port: to.port }, (client) => {
    using again = openNamespace(namespaceName);
    const server = connectTcp(again, to);
    pass(client, server, roundTripMs / 2);
    pass(server, client, roundTripMs / 2);
  });
}

function pass(from: Socket, to: Socket, delayMs: number): void {
  let held = 0;
  from.setNoDelay().on("data", (chunk: Buffer) => {
    held += chunk.length;
    if (held > MAX_HELD_BYTES) from.pause();
    const release = (): void => {
      held -= chunk.length;
      from.resume();
    };
    setTimeout(() => to.write(chunk, release), delayMs);
  });
  from.on("error", () => to.destroy()).on("close", () => setTimeout(() => to.end(), delayMs));
}
