/**
 * The program through which the hosts of a fabric reach a registry, and which simulates the registry's faults. It is a process of its own, so that it
 * serves while a test blocks. Each message from its parent is a {@link GatewayState}, and is answered when it is in effect.
 *
 * usage: registry-gateway.js ADDRESS PORT REGISTRY_SOCKET [FILE_WITH_KEY_AND_CERTIFICATE]
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { setTimeout as wait } from "node:timers/promises";
import { createServer as createTlsServer } from "node:tls";

export type GatewayState =
  | { readonly kind: "stopped" | "hanging" }
  /** The rate is that of all connections together; without one there is no limit. */
  | { readonly kind: "serving"; readonly bytesPerSecond?: number };

const [address, port, registrySocket, tlsFile] = process.argv.slice(2) as [string, string, string, string?];
const pem = tlsFile === undefined ? undefined : readFileSync(tlsFile);
const server = pem ? createTlsServer({ key: pem, cert: pem }, carry) : createServer(carry);
const clients = new Set<Socket>();
let state: GatewayState = { kind: "stopped" };
/** The time at which the bytes that were read so far have passed at the limited rate. */
let busyUntilMs = 0;

function carry(client: Socket): void {
  const registry = connect(registrySocket);
  clients.add(client);
  client.on("error", () => client.destroy());
  client.once("close", () => {
    clients.delete(client);
    registry.destroy();
  });
  client.pipe(registry);
  pipeline(registry, delayed, client).catch(() => client.destroy());
}

async function* delayed(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  for await (const chunk of chunks) {
    // The connection is closed when the registry serves again.
    if (state.kind !== "serving") await new Promise(() => {});
    else if (state.bytesPerSecond !== undefined) {
      const nowMs = performance.now();
      busyUntilMs = Math.max(busyUntilMs, nowMs) + (chunk.length * 1000) / state.bytesPerSecond;
      await wait(busyUntilMs - nowMs);
    }
    yield chunk;
  }
}

async function change(next: GatewayState): Promise<void> {
  // Connections that hung have lost data.
  if (next.kind === "stopped" || state.kind === "hanging") for (const client of clients) client.destroy();
  state = next;
  if (next.kind === "stopped") server.close();
  else if (!server.listening) await once(server.listen(Number(port), address), "listening");
  process.send!("done");
}

process.on("message", (next: GatewayState) => void change(next));
process.on("disconnect", () => process.exit(0));
