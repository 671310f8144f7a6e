import { createServer, type ServerHttp2Session } from "node:http2";
import type { AddressInfo } from "node:net";
import { ChannelCredentials, type ChannelOptions, Client } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { CHANNEL_OPTIONS } from "../../src/rpc/transport-options.js";

const PERIOD_MS = 20;

/** Opens an idle channel to a server that counts its pings. */
async function idleChannel(t: ExecutionContext, options: ChannelOptions) {
  const server = createServer();
  t.teardown(() => server.close());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const connected = new Promise<ServerHttp2Session>((resolve) => server.once("session", resolve));
  const target = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = new Client(target, ChannelCredentials.createInsecure(), {
    ...options,
    "grpc.keepalive_time_ms": PERIOD_MS,
  });
  t.teardown(() => client.close());
  client.waitForReady(Date.now() + 30_000, () => undefined);
  const session = await connected;
  const pings = { count: 0, reached: (_count: number) => Promise.resolve() };
  let look = () => {};
  session.on("ping", () => {
    pings.count++;
    look();
  });
  pings.reached = (count) =>
    new Promise((resolve) => {
      look = () => pings.count >= count && resolve();
      look();
    });
  return pings;
}

test("a channel without a call does not ping: servers in Go would cut it off", async (t) => {
  const idle = await idleChannel(t, CHANNEL_OPTIONS);
  const busy = await idleChannel(t, { ...CHANNEL_OPTIONS, "grpc.keepalive_permit_without_calls": 1 });
  await busy.reached(10);
  t.is(idle.count, 0);
});
