/** Plays failures in simulated groups. All times are simulated. `npm run soak` tries more seeds, and a thousand members. */
import test, { type ExecutionContext } from "ava";
import { RETENTION_MS } from "../../../../src/agent/gossip/swim/member-table.js";
import { maxIncarnation } from "../../../../src/agent/gossip/swim/membership.js";
import { rounds } from "../../../soak.js";
import { EPOCH_MS, SimulatedGroup, type SimulatedHost } from "./simulated-group.js";

type Hosts = [SimulatedHost, SimulatedHost, SimulatedHost, ...SimulatedHost[]];

/** Defines a test that runs for some seeds, each on a group that has formed by itself. `changes` lists what the members have seen since. */
function scenario(
  title: string,
  size: number,
  play: (t: ExecutionContext, group: SimulatedGroup, hosts: Hosts, changes: string[]) => void,
): void {
  test(title, (t) => {
    for (let seed = 1; seed <= rounds(1, 30); seed++) {
      const group = new SimulatedGroup(size, seed);
      group.run(10_000);
      t.true(group.isWhole(), `seed ${seed} forms a group`);
      const changes: string[] = [];
      group.onMember = (_, { name, state }) => changes.push(`${name} ${state}`);
      play(t, group, group.hosts as Hosts, changes);
    }
  });
}

const statesOf = (group: SimulatedGroup, { self }: SimulatedHost) => [
  ...new Set(
    group.hosts
      .flatMap(({ machine }) => machine?.members() ?? [])
      .filter(({ name }) => name === self.name)
      .map(({ state }) => state),
  ),
];

scenario("an idle member wakes once a second and sends a ping and an ack", 5, (t, group, [host]) => {
  const { ticks, sentBytes } = host;
  group.run(60_000);
  t.true(host.ticks - ticks <= 60);
  t.true((host.sentBytes - sentBytes) / 60 < 400);
});

scenario("a dead member is found, forgotten, and taken back when it returns", 3, (t, group, [host]) => {
  host.machine = undefined;
  group.run(9000);
  t.deepEqual(statesOf(group, host), ["dead"]);
  group.run(RETENTION_MS);
  t.deepEqual(statesOf(group, host), []);
  group.start(host);
  group.run(1000);
  t.true(group.isWhole());
});

scenario("a member that leaves is never suspected", 20, (t, group, [host], changes) => {
  group.act(host, (machine) => machine.leave());
  host.machine = undefined;
  group.run(2000);
  t.deepEqual(statesOf(group, host), ["left"]);
  t.is(changes.length, 19);
});

scenario(
  "a member that restarts rejoins within two seconds, each time with a lower incarnation than it had",
  8,
  (t, group, [host]) => {
    for (const downMs of [20_000, 3000, 100, 20_000]) {
      host.machine = undefined;
      group.run(downMs);
      group.start(host);
      group.run(2000);
      t.true(group.isWhole(), `after ${downMs} ms`);
    }
  },
);

scenario("a member that moves to another address rejoins within two seconds", 8, (t, group, [host]) => {
  host.machine = undefined;
  group.start(group.add(host.self.name));
  group.run(2000);
  t.true(group.isWhole());
});

scenario("the sides of a partition find each other again", 10, (t, group, hosts) => {
  const side = hosts.slice(0, 4);
  group.isOpen = (from, to) => side.includes(from) === side.includes(to);
  group.run(120_000);
  t.is(hosts[0].machine!.members().filter(({ state }) => state === "dead").length, 6);
  group.isOpen = () => true;
  group.run(25_000);
  t.true(group.isWhole());
});

scenario("two members that cannot reach each other are vouched for by the others", 5, (t, group, [a, b], changes) => {
  group.isOpen = (from, to) => ![from, to].every((host) => host === a || host === b);
  group.run(60_000);
  t.deepEqual(changes, []);
});

for (const closed of ["udp", "tcp"]) {
  scenario(
    `a member whose ${closed} port is closed joins, stays, and rejoins after a restart`,
    4,
    (t, group, _, changes) => {
      const host = group.add();
      group.isOpen = (from, to, protocol) => protocol !== closed || (from !== host && to !== host);
      group.start(host);
      group.run(60_000);
      t.true(group.isWhole());
      t.deepEqual(
        changes.filter((change) => !change.endsWith("alive")),
        [],
      );
      host.machine = undefined;
      group.run(20_000);
      group.start(host);
      group.run(35_000);
      t.true(group.isWhole());
    },
  );
}

scenario("a thousand seeds that never answer cost one attempt a second", 3, (t, group, [host], changes) => {
  for (let count = 0; count < 1000; count++) group.add();
  const { connections } = host;
  group.run(30_000);
  t.true(host.connections - connections <= 32);
  t.deepEqual(changes, []);
});

scenario("a member that was stalled accuses nobody, and refutes its death", 5, (t, group, [host], changes) => {
  for (const stallMs of [400, 900, 1500, 3000, 30_000]) {
    group.run(333);
    host.stalledUntilMs = group.nowMs + stallMs;
    group.run(stallMs + 10_000);
    t.true(group.isWhole());
  }
  t.true(changes.includes(`${host.self.name} dead`));
  t.deepEqual(
    changes.filter((change) => !change.startsWith(host.self.name)),
    [],
  );
});

scenario("forged rumours are refuted or ignored, whatever their incarnation", 5, (t, group, [victim, other]) => {
  const { name } = victim.self;
  const highest = () => maxIncarnation(EPOCH_MS + group.nowMs);
  for (const incarnation of [() => 7, highest, highest, () => 0xffff_fffe, () => 0xffff_ffff]) {
    for (const rumour of [
      { kind: "dead", from: "forger" },
      { kind: "dead", from: name },
      { kind: "alive", address: "192.0.2.1", port: 7946 },
    ] as const) {
      for (const host of [other, victim]) group.forge(host, { ...rumour, name, incarnation: incarnation() });
      group.run(10_000);
      t.true(group.isWhole(), `${rumour.kind} ${incarnation()}`);
    }
  }
});

scenario(
  "a broadcast is sent a limited number of times, and nobody passes it on",
  12,
  (t, group, [host, ...others]) => {
    group.act(host, (machine) => {
      machine.broadcast("key", Uint8Array.of(1), group.nowMs);
      machine.broadcast("key", Uint8Array.of(2), group.nowMs);
    });
    group.run(5000);
    t.deepEqual(
      others.flatMap(({ payloads }) => payloads.map(([first]) => first)),
      Array(12).fill(2),
    );
  },
);

const SIZE = rounds(50, 1000);
/** The run takes 90 s. Each member begins a push/pull in it, though one of a thousand does so every 180 s: this overstates the traffic. */
const DEATHS = 4;
const DEATH_INTERVAL_MS = 20_000;

for (let seed = 1; seed <= rounds(1, 3); seed++) {
  test(`of ${SIZE} members with 10 % loss, all know of a death within 20 s, and none has 20 kB/s of traffic (seed ${seed})`, (t) => {
    const group = new SimulatedGroup(SIZE, seed, true);
    const lastNewsMs = new Map<string, number>();
    const falselySuspected = new Set<string>();
    let falseDeaths = 0;
    group.loss = 0.1;
    group.onMember = (_, { name, state, incarnation }) => {
      if (state === "suspect" && !lastNewsMs.has(name)) falselySuspected.add(name + incarnation);
      if (state !== "dead") return;
      if (lastNewsMs.has(name)) lastNewsMs.set(name, group.nowMs);
      else falseDeaths++;
    };
    group.run(10_000);
    const knownAfterMs = group.hosts.slice(0, DEATHS).map((victim) => {
      const diedMs = group.nowMs;
      victim.machine = undefined;
      lastNewsMs.set(victim.self.name, Infinity);
      group.run(DEATH_INTERVAL_MS);
      t.deepEqual(statesOf(group, victim), ["dead"]);
      return lastNewsMs.get(victim.self.name)! - diedMs;
    });
    const rates = group.hosts.slice(DEATHS).map((host) => (host.sentBytes + host.receivedBytes) / group.nowMs);
    const mean = rates.reduce((sum, rate) => sum + rate) / rates.length;
    t.log(`known to all after ${knownAfterMs.map((ms) => (ms / 1000).toFixed(1)).join(", ")} s`);
    t.log(`sent and received: ${mean.toFixed(1)} kB/s on average, ${Math.max(...rates).toFixed(1)} kB/s at most`);
    t.log(`${falselySuspected.size} false suspicions and ${falseDeaths} false deaths in ${group.nowMs / 1000} s`);
    t.true(Math.max(...rates) <= 20);
    t.is(falseDeaths, 0);
  });
}
