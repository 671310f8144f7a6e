/** Tests how the bytes of a TCP connection become messages. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import test, { type ExecutionContext } from "ava";
import { MESSAGE_BYTES } from "../../src/async/gather.js";
import { RELAY_SOCKET_OPTIONS, type RelayedPart, relaySocket } from "../../src/async/socket-relay.js";

const PART_BYTES = 8192;
/** The most that Node.js reads at once. */
const READ_BYTES = 65_536;

async function connected(t: ExecutionContext): Promise<{ readonly peer: Socket; readonly socket: Socket }> {
  const server = createServer(RELAY_SOCKET_OPTIONS).listen(0, "127.0.0.1");
  t.teardown(() => void server.close());
  await once(server, "listening");
  const peer = connect({ host: "127.0.0.1", port: (server.address() as AddressInfo).port, allowHalfOpen: true });
  t.teardown(() => void peer.destroy());
  const [[socket]] = await Promise.all([once(server, "connection"), once(peer, "connect")]);
  return { peer, socket };
}

/** Writes the data in parts, and ends the connection only when all of it was relayed. @returns the messages */
async function relayed(t: ExecutionContext, data: Buffer): Promise<readonly Buffer[]> {
  const { peer, socket } = await connected(t);
  for (let at = 0; at < data.length; at += PART_BYTES) peer.write(data.subarray(at, at + PART_BYTES));
  async function* nothing(): AsyncGenerator<{ readonly part: RelayedPart }> {
    yield { part: { $case: "dataEnd", value: {} } };
  }
  const messages: Buffer[] = [];
  let bytes = 0;
  await relaySocket(socket, nothing(), async (part) => {
    if (part.$case !== "data") return;
    messages.push(part.value);
    bytes += part.value.length;
    if (bytes === data.length) peer.end();
  });
  return messages;
}

for (const size of [1, PART_BYTES, READ_BYTES, MESSAGE_BYTES + 1, 5 << 20]) {
  test(`${size} bytes pass unchanged in messages of a limited size, without waiting for more`, async (t) => {
    const data = Buffer.alloc(size, "a period of 19 here");
    const messages = await relayed(t, data);
    t.true(Buffer.concat(messages).equals(data));
    const largest = Math.max(...messages.map(({ length }) => length));
    t.true(largest < MESSAGE_BYTES + 2 * READ_BYTES);
    if (size > 2 * MESSAGE_BYTES) t.true(largest > READ_BYTES);
  });
}

test("a reset that arrives with the last data is not passed on as an end", async (t) => {
  const { peer, socket } = await connected(t);
  peer.write("a part");
  peer.resetAndDestroy();
  const silent = { next: () => new Promise<never>(() => {}) };
  const relay = relaySocket(socket, silent, async ({ $case }) => {
    if ($case === "dataEnd") throw new Error("an end was passed on");
  });
  await t.throwsAsync(relay, { code: "ECONNRESET" });
});
