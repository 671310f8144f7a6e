/**
 * Tests a random series of events on hosts: administrators flush tables, keys rotate, agents crash and restart, peers come and go, and
 * traffic flows all the time. The wire never sees a datagram of the encrypted network in the clear, and none that a stranger sends in the clear
 * arrives.
 *
 * `IPSEC_SERIES=seed:steps` repeats or lengthens it.
 */
import * as fc from "fast-check";
import { inNamespace } from "../../netns/namespace.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { flushPolicies, flushRules, flushStates } from "./flush.js";
import { Wire, type WiredHost, wantedOf } from "./wire.js";

const HOSTS = 3;
const [SEED, STEPS] = (process.env.IPSEC_SERIES ?? "1:300").split(":").map(Number) as [number, number];

/** The state that the series keeps for one host. */
interface Member {
  readonly host: WiredHost;
  tag: number;
  isAgentAlive: boolean;
  isMember: boolean;
}

type Happening = (member: Member, all: readonly Member[]) => void;

const look: Happening = (member, all) => {
  if (!member.isAgentAlive) return;
  const { host, isMember, tag } = member;
  const peers = all.filter((one) => one.isMember || one === member).map((one) => one.host);
  host.apply(wantedOf(host, isMember ? peers : [host], tag));
};

const restart: Happening = (member, all) => {
  member.isAgentAlive = true;
  member.isMember = true;
  for (const one of all) look(one, all);
};

const crash: Happening = (member) => {
  member.host.restart();
  member.isAgentAlive = false;
};

const HAPPENINGS: Readonly<Record<string, Happening>> = {
  look,
  "look again": look,
  "flush states": ({ host }) => flushStates(host.host),
  "flush policies": ({ host }) => flushPolicies(host.host),
  "flush rules": ({ host }) => flushRules(host.host),
  "flush the network's rules": ({ host }) => flushRules(host.network),
  "turn the keys": (member, all) => {
    // A key is used only once all hosts have it.
    if (all.every(({ tag }) => tag >= member.tag)) member.tag++;
    look(member, all);
  },
  "stop half way": (member, all) => {
    const { host, tag } = member;
    if (!member.isAgentAlive) return;
    const wanted = wantedOf(
      host,
      all.map((one) => one.host),
      tag,
    );
    inNamespace(host.host, () => host.tunnels.extend(wanted));
    crash(member, all);
  },
  crash,
  restart,
  "restart again": restart,
  "come or go": (member, all) => {
    member.isMember = !member.isMember;
    for (const one of all) look(one, all);
  },
};

kernelTest(
  `${STEPS} random steps (seed ${SEED}): the wire sees no datagram in the clear`,
  { needs: ["esp", "xfrm-interface", "nftables", "vxlan", "bridge"], long: true },
  async (t) => {
    const wire = new Wire(HOSTS + 1);
    t.teardown(() => wire.remove());
    const hosts = wire.hosts.slice(0, HOSTS);
    const stranger = wire.hosts[HOSTS]!;
    const all = hosts.map((host): Member => ({ host, tag: 5, isAgentAlive: true, isMember: true }));
    const exchange = () => {
      for (const host of hosts) stranger.send(host, "forged");
      return wire.exchange(hosts);
    };
    for (const member of all) look(member, all);
    const steps = await fc.sample(fc.tuple(fc.constantFrom(...Object.keys(HAPPENINGS)), fc.nat({ max: HOSTS - 1 })), {
      seed: SEED,
      numRuns: STEPS,
    });
    let arrived = exchange();
    steps.forEach(([name, index], number) => {
      HAPPENINGS[name]!(all[index]!, all);
      arrived += exchange();
      // After every second event, the agents reconcile before the next one.
      if (number % 2 === 0) for (const member of all) look(member, all);
      arrived += exchange();
      const { clear } = wire.count(hosts);
      if (clear > 0) throw new Error(`step ${number}, ${name} at host ${index + 1}: ${clear} datagrams in the clear`);
    });
    for (const member of all) Object.assign(member, { isAgentAlive: true, isMember: true, tag: all[0]!.tag });
    for (const member of all) look(member, all);
    t.is(wire.exchangeAll(hosts), HOSTS * (HOSTS - 1), "in the end everybody reaches everybody");
    const { clear, encrypted } = wire.count(hosts);
    t.log(`${arrived} datagrams arrived, ${encrypted} encrypted frames and ${clear} clear ones on the wire`);
    t.is(clear, 0);
    exchange();
    t.true(
      hosts.every((host) => host.droppedReceived()! > 0n),
      "what the stranger sent was dropped",
    );
  },
);
