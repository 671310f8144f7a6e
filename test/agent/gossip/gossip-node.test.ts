/** Runs members with real sockets, each on a loopback address of its own. */
import { randomBytes, randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdirSync, statSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { GossipNode, type GossipNodeOptions } from "../../../src/agent/gossip/gossip-node.js";
import { MAX_INCOMING_PER_HOST } from "../../../src/agent/gossip/gossip-sockets.js";
import { sealDatagram, sealStream } from "../../../src/agent/gossip/wire/encryption.js";
import { encodeMessage } from "../../../src/agent/gossip/wire/messages.js";
import { encodeStream, MAX_DATAGRAM_PAYLOAD_BYTES } from "../../../src/agent/gossip/wire/packets.js";
import { temporaryDirectory } from "../../temporary-directory.js";

/** Below the ports that the kernel assigns. */
const PORT = 17946;
const KEYS = [1, 2, 3, 4, 5].map((lamportTime) => ({ lamportTime, key: randomBytes(16) }));
/** The keys after so many rotations, the newest first: the order must not matter. */
const keysAfter = (rotations: number) => KEYS.slice(rotations, rotations + 3).reverse();
const ringOf = (key: Uint8Array) => ({ sending: key, receiving: [key] });

class Host {
  readonly options: GossipNodeOptions;
  readonly node: GossipNode;
  readonly lines: string[] = [];
  readonly received: string[] = [];

  constructor(t: ExecutionContext, options: Omit<GossipNodeOptions, "log">) {
    this.options = { ...options, listenAddress: options.address, log: (line) => this.lines.push(line) };
    this.node = new GossipNode(this.options);
    this.node.onMessage((payload, from) => this.received.push(`${from} ${Buffer.from(payload)}`));
    t.teardown(() => this.node.stop());
  }

  get address(): string {
    return this.options.address;
  }

  async start(): Promise<this> {
    this.node.setKeys(keysAfter(0));
    await this.node.start();
    return this;
  }

  sees(other: Host, wanted = "alive"): Promise<void> {
    return until(`${this.options.name} sees ${other.options.name} ${wanted}`, () =>
      this.node
        .members()
        .some(
          ({ name, address, state }) => name === other.options.name && address === other.address && state === wanted,
        ),
    );
  }

  hears(other: Host, text: string): Promise<void> {
    return until(`${this.options.name} hears ${text.slice(0, 20)}`, () =>
      this.received.includes(`${other.address} ${text}`),
    );
  }
}

/** The tests of this file run at the same time, so their subnets are counted: random ones would sometimes be equal. */
const NETWORK = `127.${randomInt(100, 250)}`;
let groups = 0;

/** Returns a function that makes the host with a number from 1 to 3. */
function group(t: ExecutionContext): (number: number, options?: Partial<GossipNodeOptions>) => Host {
  const subnet = `${NETWORK}.${groups++}`;
  const seeds = () => [1, 2, 3].map((number) => `${subnet}.${number}`);
  return (number, options) => {
    const address = `${subnet}.${number}`;
    return new Host(t, { name: `h${number}`, port: PORT, stateDir: temporaryDirectory(t), seeds, ...options, address });
  };
}

/** Connects to a host. `closed` resolves with the number of bytes that the host has sent. */
function dial(t: ExecutionContext, { address }: Host): { socket: Socket; closed: Promise<number> } {
  const socket = connect({ host: address, port: PORT, localAddress: "127.0.0.1" }).resume();
  t.teardown(() => socket.destroy());
  socket.on("error", () => socket.destroy());
  return { socket, closed: new Promise((done) => socket.once("close", () => done(socket.bytesRead))) };
}

test("members find each other, exchange messages of any size, and see one leave", async (t) => {
  const host = group(t);
  const [a, b, c] = await Promise.all([host(1).start(), host(2).start(), host(3).start()]);
  const events: string[] = [];
  a.node.onMember(({ name, state }) => events.push(`${name} ${state}`));
  await Promise.all([a.sees(b), a.sees(c), c.sees(a), c.sees(b)]);
  for (const size of [1, MAX_DATAGRAM_PAYLOAD_BYTES, MAX_DATAGRAM_PAYLOAD_BYTES + 1, 500_000]) {
    a.node.send(b.address, Buffer.alloc(size, "x"));
    await b.hears(a, "x".repeat(size));
  }
  a.node.broadcast("key", Buffer.from("to all"));
  await Promise.all([b.hears(a, "to all"), c.hears(a, "to all")]);
  await c.node.stop({ leave: true });
  await a.sees(c, "left");
  t.true(events.includes("h3 left"));
  t.deepEqual([...a.lines, ...b.lines, ...c.lines], []);
});

test("a burst of streams to one host arrives whole", async (t) => {
  const host = group(t);
  const [a, b] = await Promise.all([host(1).start(), host(2).start()]);
  for (let count = 0; count < 100; count++) a.node.send(b.address, Buffer.from(`${count}`.padEnd(2000)));
  await until("all have arrived", () => b.received.length === 100);
  t.is(new Set(b.received).size, 100);
});

test("every delivery to a closed port is reported as failed, also those that had to wait", async (t) => {
  const host = group(t);
  const a = await host(1).start();
  const closed = host(2);
  const failed: number[] = [];
  const numbers = Array.from({ length: 10 }, (_, number) => number);
  for (const number of numbers) a.node.deliver(closed.address, Buffer.from("hello"), () => failed.push(number));
  await until("all have failed", () => failed.length >= numbers.length);
  t.deepEqual(failed.toSorted(), numbers);
});

test("members that are one rotation apart understand each other, and a key that was rotated out is refused", async (t) => {
  const host = group(t);
  const [a, b] = await Promise.all([host(1).start(), host(2).start()]);
  for (const [step, rotating] of [a, b, b, a].entries()) {
    rotating.node.setKeys(keysAfter(1 + (step >> 1)));
    a.node.send(b.address, Buffer.from(`step ${step}`));
    b.node.send(a.address, Buffer.from(`step ${step}`));
    await Promise.all([a.hears(b, `step ${step}`), b.hears(a, `step ${step}`)]);
  }
  const answerTo = (key: Uint8Array) => {
    const { socket, closed } = dial(t, a);
    socket.write(sealStream(ringOf(key), encodeStream({ kind: "ping", sequence: 1, name: "h1", source: undefined })));
    return closed;
  };
  t.is(await answerTo(KEYS[1]!.key), 0);
  t.not(await answerTo(KEYS[2]!.key), 0);
});

test("a node that restarts at another address and without a manager rejoins with its saved keys", async (t) => {
  const host = group(t);
  const [a, b] = await Promise.all([host(1).start(), host(2).start()]);
  await a.sees(b);
  await b.node.stop();
  const { name, stateDir } = b.options;
  t.is(statSync(join(stateDir, "network/gossip-keys.json")).mode & 0o777, 0o600);
  t.not(a.node.members()[0]!.state, "left");
  const moved = host(3, { name, stateDir });
  moved.node.setKeys([]);
  await moved.node.start();
  t.is(moved.node.problem, undefined);
  await Promise.all([a.sees(moved), moved.sees(a)]);
});

test("a node with a damaged key file says so, and waits for keys", async (t) => {
  const stateDir = temporaryDirectory(t);
  mkdirSync(join(stateDir, "network"));
  writeFileSync(join(stateDir, "network/gossip-keys.json"), '["AAAA');
  const a = group(t)(1, { stateDir });
  await a.node.start();
  t.regex(
    a.lines.join("\n"),
    /^cannot read the gossip keys in \S+; .* until a manager sends the keys again, which is automatic$/,
  );
  t.is(a.node.problem, "waiting for a manager to send the keys that encrypt gossip between nodes");
  a.node.setKeys(keysAfter(0));
  t.is(a.node.problem, undefined);
});

for (const protocol of ["TCP", "UDP"]) {
  test(`a ${protocol} port in use is one warning, and the node joins once it is free`, async (t) => {
    const host = group(t);
    const a = host(1);
    const b = await host(2).start();
    const other =
      protocol === "TCP"
        ? createServer((socket) => socket.destroy()).listen(PORT, a.address)
        : createSocket("udp4").bind(PORT, a.address);
    await once(other.unref(), "listening");
    await a.start();
    t.is(a.node.problem, `${protocol} port ${PORT} is in use`);
    a.node.send(b.address, Buffer.from("lost"));
    a.node.broadcast("key", Buffer.from("lost"));
    other.close();
    await a.sees(b);
    t.is(a.lines.length, 2);
    t.regex(a.lines[0]!, /is in use, so this node does not gossip; .*; stop the program that "ss /);
    t.is(
      a.lines[1],
      `port ${PORT} is free now, so this node has started to exchange task states directly with other nodes (gossip)`,
    );
  });
}

test("garbage, clear text and other keys are ignored in silence", async (t) => {
  const a = await group(t)(1).start();
  const ring = ringOf(KEYS[1]!.key);
  const stranger = ringOf(randomBytes(16));
  const user = (text: string) => ({ kind: "user", payload: Buffer.from(text) }) as const;
  const streams = [
    Buffer.from("GET / HTTP/1.1\r\n\r\n"),
    Buffer.from("0affffffff", "hex"),
    encodeStream(user("clear")),
    sealStream(stranger, encodeStream(user("stranger"))),
    sealStream(ring, Buffer.alloc(0)),
    sealStream(ring, Buffer.alloc(100_000, 0x81).fill(6, 0, 1)),
  ];
  for (const bytes of streams) {
    const { socket, closed } = dial(t, a);
    socket.write(bytes);
    t.is(await closed, 0);
  }
  const udp = createSocket("udp4");
  t.teardown(() => udp.close());
  const datagrams = [
    Buffer.alloc(0),
    Buffer.alloc(100, 1),
    encodeMessage(user("clear")),
    sealDatagram(stranger, encodeMessage(user("stranger"))),
    sealDatagram(ring, Buffer.from("07ff", "hex")),
    sealDatagram(ring, encodeMessage(user("good"))),
  ];
  for (const bytes of datagrams) udp.send(bytes, PORT, a.address);
  await until("the good message arrives", () => a.received.length > 0);
  t.regex(a.received.join(), /^[\d.]+ good$/);
  t.deepEqual(a.lines, []);
});

test("a host that holds connections open keeps no other out, and does not delay a stop", async (t) => {
  const host = group(t);
  const [a, b] = await Promise.all([host(1).start(), host(2).start()]);
  const idle = Array.from({ length: 4 * MAX_INCOMING_PER_HOST }, () => dial(t, a));
  await until(
    "the surplus is closed",
    () => idle.filter(({ socket }) => !socket.closed).length <= MAX_INCOMING_PER_HOST,
  );
  b.node.send(a.address, Buffer.alloc(2000, "x"));
  await a.hears(b, "x".repeat(2000));
  await a.node.stop();
  await Promise.all(idle.map(({ closed }) => closed));
  t.is(a.node.problem, "gossip is not running");
});

test("a listener that throws and a message that is too large are warnings", async (t) => {
  const host = group(t);
  const [a, b] = await Promise.all([host(1).start(), host(2).start()]);
  b.node.onMessage(() => {
    throw new Error("broken listener");
  });
  a.node.send(b.address, Buffer.from("hello"));
  a.node.broadcast("key", Buffer.alloc(2000));
  await b.hears(a, "hello");
  t.deepEqual(b.lines, ["gossip: broken listener"]);
  t.deepEqual(a.lines, [
    "a gossip message of 2000 bytes was not sent, because the limit is 1366 bytes; other nodes still get task states from the managers",
  ]);
});

test("a stop during the start frees the port", async (t) => {
  const host = group(t);
  const first = host(1);
  await Promise.all([first.start(), first.node.stop()]);
  t.is((await host(1).start()).node.problem, undefined);
});
