/** Tests the transport over links with high latency. */

import { connect, createServer, type Socket } from "node:net";
import test, { type ExecutionContext } from "ava";
import { until as untilSo } from "../../../scripts/fabric/poll.js";
import { MANAGER_WINDOW_BYTES } from "../../../src/rpc/transport-options.js";
import { startMember, until } from "./members.js";
import { app, heartbeat } from "./messages.js";

const ONE_WAY_MS = 75;
const ENTRY = Buffer.alloc(1.5 * (1 << 20), "x");

/** Starts a TCP proxy that delays all data and keeps its order. @returns the proxy's address */
async function far(t: ExecutionContext, address: string): Promise<string> {
  const sockets = new Set<Socket>();
  const carry = (from: Socket, to: Socket) => {
    sockets.add(from);
    from.on("error", () => to.destroy());
    from.on("data", (bytes) => void setTimeout(() => to.write(bytes), ONE_WAY_MS));
    from.on("close", () => void setTimeout(() => to.destroy(), ONE_WAY_MS));
  };
  const server = createServer((near) => {
    const [host, port] = address.split(":");
    const remote = connect(Number(port), host);
    carry(near, remote);
    carry(remote, near);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return `127.0.0.1:${(server.address() as { port: number }).port}`;
}

/** @param limitMs the limit on the entry's way, which allows for the machine's load @returns the time that it took */
async function sendFar(t: ExecutionContext, limitMs: number, windowBytes?: number): Promise<number> {
  const a = await startMember(t, "1");
  const b = await startMember(t, "2", windowBytes ? { windowBytes } : {});
  a.transport.setPeer("2", await far(t, b.address));
  await until(
    () => b.told.received.length > 0,
    () => a.transport.send([heartbeat("1", "2")]),
  );
  const begun = performance.now();
  a.transport.send([app("1", "2", 1, ENTRY)]);
  const hasArrived = () => b.told.received.some(({ entries }) => entries[0]?.Data.length === ENTRY.length);
  await untilSo("the entry arrives", hasArrived, { limitMs });
  t.deepEqual(a.logged, [], "the connection stood all the time");
  return performance.now() - begun;
}

test.serial("a large entry reaches a distant member with a small flow-control window", async (t) => {
  t.timeout(60_000);
  t.true((await sendFar(t, 60_000)) > 2000, "it takes longer than a connection may be silent");
});

test.serial("with the managers' flow-control window a large entry takes few round trips", async (t) => {
  t.timeout(60_000);
  await sendFar(t, 10 * 2 * ONE_WAY_MS, MANAGER_WINDOW_BYTES);
});
