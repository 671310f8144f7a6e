/** Checks the rules of the protocol one by one, on one machine or a part of it. */
import test from "ava";
import { Awareness } from "../../../../src/agent/gossip/swim/awareness.js";
import { BroadcastQueue, MAX_BROADCASTS } from "../../../../src/agent/gossip/swim/broadcast-queue.js";
import { MAX_MEMBERS } from "../../../../src/agent/gossip/swim/member-table.js";
import { MAX_RELAYS } from "../../../../src/agent/gossip/swim/prober.js";
import { Suspicion, suspicionTimeoutMs } from "../../../../src/agent/gossip/swim/suspicion.js";
import { SwimMachine } from "../../../../src/agent/gossip/swim/swim-machine.js";
import { pushPullIntervalMs, retransmitLimit } from "../../../../src/agent/gossip/swim/timing.js";
import { ENCRYPTION_OVERHEAD_BYTES, MAX_STREAM_BYTES } from "../../../../src/agent/gossip/wire/encryption.js";
import type { Message, Peer } from "../../../../src/agent/gossip/wire/messages.js";
import { decodeDatagram, encodeStream, type MemberRecord } from "../../../../src/agent/gossip/wire/packets.js";
import { randomNumbers } from "../../../random-numbers.js";

const peer = (name: string, number = name.charCodeAt(0)): Peer => ({ name, address: `10.0.0.${number}`, port: 7946 });
const alive = (name: string, incarnation = 1): Message => ({ kind: "alive", incarnation, ...peer(name) });
const suspect = (name: string, incarnation: number, from = "x"): Message => ({
  kind: "suspect",
  name,
  incarnation,
  from,
});
const dead = (name: string, incarnation: number, from = "x"): Message => ({ kind: "dead", name, incarnation, from });
const pushPull = (members: MemberRecord[]) =>
  ({ kind: "pushPull", isJoin: false, members, userState: new Uint8Array() }) as const;

/** Returns the member "me", which has joined the named ones at time 0. */
function joined(...names: string[]): SwimMachine {
  const machine = new SwimMachine({ self: peer("me"), seeds: () => [], random: randomNumbers(1), epochMs: 0 }, 0);
  machine.receiveAnswer(pushPull(names.map((name) => ({ ...peer(name), incarnation: 1, state: "alive" }))), 0);
  machine.drain();
  return machine;
}

const hear = (machine: SwimMachine, nowMs: number, ...messages: Message[]) =>
  machine.receiveDatagram(messages, peer("x"), nowMs);
const sent = (machine: SwimMachine) =>
  machine.drain().flatMap((one) => (one.kind === "datagram" ? decodeDatagram(one.content) : []));
const states = (machine: SwimMachine) => machine.members().map(({ state }) => state);

/** Ticks on time until `endMs`. */
function runUntil(machine: SwimMachine, endMs: number): void {
  while (machine.deadlineMs <= endMs) machine.tick(machine.deadlineMs);
}

test("timeouts, repetitions and the push/pull interval grow with the group", (t) => {
  const table = [
    // Members; the suspicion timeout with 0 to 3 confirmations; repetitions; the push/pull interval.
    [2, 4000, 4000, 4000, 4000, 10, 30_000],
    [3, 4000, 4000, 4000, 4000, 11, 30_000],
    [4, 24_000, 11_381, 4000, 4000, 11, 30_000],
    [10, 24_000, 11_381, 4000, 4000, 12, 30_000],
    [100, 48_000, 22_763, 8000, 8000, 14, 90_000],
    [1000, 72_000, 34_144, 12_000, 12_000, 16, 180_000],
  ] as const;
  for (const [size, ...expected] of table) {
    const timeouts = [0, 1, 2, 3].map((confirmations) => suspicionTimeoutMs(size, confirmations));
    t.deepEqual([...timeouts, retransmitLimit(size), pushPullIntervalMs(size)], expected);
  }
});

test("each other member confirms a suspicion once, and two are enough", (t) => {
  const suspicion = new Suspicion("a", 10, 0);
  const steps = ["a", "b", "b", "c", "d"].map((from) => [suspicion.confirm(from, 100), suspicion.deadlineMs]);
  t.deepEqual(steps, [
    [false, 24_000],
    [true, 11_381],
    [false, 11_381],
    [true, 4000],
    [false, 4000],
  ]);
});

test("local health scales timeouts from one to eight times", (t) => {
  const awareness = new Awareness();
  const steps = [-1, 1, 3, -1, 9, -1].map((signs) => {
    if (signs < 0) awareness.improve();
    else awareness.worsen(signs);
    return awareness.scale(1000);
  });
  t.deepEqual(steps, [1000, 2000, 5000, 4000, 8000, 7000]);
});

for (const [title, rumours, expected] of [
  ["a suspicion overrides alive of the same incarnation", [suspect("a", 1)], "suspect"],
  ["alive of the same incarnation does not end a suspicion", [suspect("a", 1), alive("a", 1)], "suspect"],
  ["alive of a higher incarnation ends a suspicion", [suspect("a", 1), alive("a", 2)], "alive"],
  ["old accusations are ignored", [alive("a", 2), suspect("a", 1), dead("a", 1)], "alive"],
  ["a death overrides all of its incarnation", [dead("a", 1), alive("a", 1), suspect("a", 1)], "dead"],
  ["alive of a higher incarnation revives", [dead("a", 3), alive("a", 4)], "alive"],
  ["a member that declares itself dead has left", [dead("a", 1, "a")], "left"],
  ["an accusation adds no member", [suspect("b", 1), dead("c", 1)], "alive"],
] as const) {
  test(title, (t) => {
    const machine = joined("a");
    hear(machine, 0, ...rumours);
    t.deepEqual(states(machine), [expected]);
  });
}

test("a death in a push/pull is only a suspicion", (t) => {
  const machine = joined("a");
  machine.receiveAnswer(pushPull([{ ...peer("a"), incarnation: 1, state: "dead" }]), 0);
  t.deepEqual(states(machine), ["suspect"]);
});

test("a probe tells a suspect of the suspicion, and the ack carries the refutation", (t) => {
  const accuser = joined("a");
  hear(accuser, 0, suspect("a", 1));
  accuser.tick(0);
  t.like(sent(accuser), [suspect("a", 1, "me"), { kind: "ping", name: "a" }]);
  const accused = joined("a");
  hear(accused, 0, { kind: "ping", sequence: 9, name: "me", source: peer("a") }, suspect("me", 5));
  t.deepEqual(sent(accused), [{ kind: "ack", sequence: 9 }, alive("me", 6)]);
});

test("a ping for another name gets no answer, and many pings in one datagram get one", (t) => {
  const machine = joined();
  const ping = (name: string): Message => ({ kind: "ping", sequence: 1, name, source: undefined });
  hear(machine, 0, ping("other"));
  t.deepEqual(machine.drain(), []);
  hear(machine, 0, ping("me"), ping("me"));
  t.like(machine.drain(), [{ to: peer("x") }, undefined]);
});

for (const [nacks, periodMs] of [
  [3, 1000],
  [2, 2000],
  [0, 4000],
] as const) {
  test(`after a failed probe with ${nacks} of 3 nacks, the next period takes ${periodMs} ms`, (t) => {
    const machine = joined("a", "b", "c", "d");
    runUntil(machine, 500);
    const requests = sent(machine).filter((message) => message.kind === "indirectPing");
    t.is(requests.length, 3);
    for (const { sequence } of requests.slice(0, nacks)) hear(machine, 900, { kind: "nack", sequence });
    runUntil(machine, 1000);
    t.is(states(machine).filter((state) => state === "suspect").length, 1);
    runUntil(machine, 999 + periodMs);
    t.is(states(machine).filter((state) => state === "suspect").length, 1);
    runUntil(machine, 1000 + periodMs);
    t.is(states(machine).filter((state) => state === "suspect").length, 2);
  });
}

test("a late tick ends neither a probe nor a suspicion", (t) => {
  const machine = joined("a", "b");
  runUntil(machine, 0);
  const [ping] = sent(machine);
  hear(machine, 0, suspect(ping?.kind === "ping" && ping.name === "a" ? "b" : "a", 1));
  machine.tick(60_000);
  t.deepEqual(states(machine).sort(), ["alive", "suspect"]);
});

test("a member probes for others within a limit, and answers with an ack or a nack", (t) => {
  const machine = joined();
  for (let sequence = 100; sequence < 1000; sequence++)
    hear(machine, 0, { kind: "indirectPing", sequence, target: peer("a"), wantsNack: true, source: peer("b") });
  t.is(sent(machine).length, MAX_RELAYS);
  hear(machine, 10, { kind: "ack", sequence: 1 });
  t.deepEqual(sent(machine), [{ kind: "ack", sequence: 100 }]);
  runUntil(machine, 499);
  t.deepEqual(
    sent(machine).map(({ kind }) => kind),
    Array(MAX_RELAYS - 1).fill("nack"),
  );
});

test("the member table has a limit, at which the dead make room, and it fits into a stream and its gossip into datagrams", (t) => {
  const machine = joined("a");
  const name = (number: number) => `${number}`.padEnd(64, "x");
  for (let number = 0; number < MAX_MEMBERS + 10; number++)
    hear(machine, 0, { kind: "alive", incarnation: 1, ...peer(name(number), 1) });
  t.is(machine.members().length, MAX_MEMBERS);
  hear(machine, 0, dead("a", 1), alive("b"), alive("c"));
  t.deepEqual(
    machine.members().flatMap(({ name }) => (name.length === 1 ? [name] : [])),
    ["b"],
  );
  t.true(encodeStream(machine.receiveStream(pushPull([]), "10.0.0.1", 0)!).length < 0.75 * MAX_STREAM_BYTES);
  machine.tick(0);
  const sizes = machine
    .drain()
    .flatMap((one) => (one.kind === "datagram" ? [one.content.length + ENCRYPTION_OVERHEAD_BYTES] : []));
  t.deepEqual(
    sizes.map((size) => size > 1250 && size <= 1400),
    [true, true, true, true],
  );
});

test("the queue prefers what was sent least and is newest, and drops the oldest when it is full", (t) => {
  const queue = new BroadcastQueue();
  for (const number of [1, 2, 3]) queue.add(`${number}`, Uint8Array.of(number));
  const take = () => queue.take(6, 255, 2).map(([number]) => number);
  t.deepEqual([take(), take(), take(), take()], [[3, 2], [1, 3], [2, 1], []]);
  for (let number = 0; number <= MAX_BROADCASTS; number++) queue.add(`${number}`, Uint8Array.of(number === 0 ? 0 : 1));
  t.deepEqual(
    queue.take(Infinity, Infinity, 1).map(([number]) => number),
    Array(MAX_BROADCASTS).fill(1),
  );
});
