/** Generates lists with names, zones, look-ups and connections, and compares a real host with the model in model.ts. */
import { isDeepStrictEqual } from "node:util";
import type { ExecutionContext } from "ava";
import { addressRecord, aliasRecord } from "../../dns/records.js";
import type { Family } from "../differential/internet.js";
import { type Choose, seededChoice } from "./choice.js";
import { Destinations, type Entry, label } from "./model.js";
import { type NameSite, OTHER_NODE, type Zone } from "./name-site.js";
import { WORLD, WORLD_PORTS } from "./site.js";

/** What the name server says about one name. */
interface Records {
  /** The chain of names that leads to the addresses. */
  readonly aliases: readonly string[];
  readonly addresses: readonly string[];
  /** Addresses that come with the answer, but belong to the name `strayOwner`. */
  readonly strays: readonly string[];
  readonly strayOwner: string;
}

/** The service of each task. Both services have the same list. */
const TASKS = { web1: "web", web2: "web", mail1: "mail" } as const;
const TASK_IDS = Object.keys(TASKS) as (keyof typeof TASKS)[];
const LISTED = ["api.pay.example", "mail.example", "a.mirror.example", "*.mirror.example", "*.b.mirror.example"];
const NAMES = [
  ...["api.pay.example", "mail.example", "a.mirror.example", "a.b.mirror.example", "b.mirror.example"],
  // These only look like listed names.
  ...["mirror.example", "amirror.example", "x.api.pay.example", "mail.example.other.example"],
];
const LINK_LOCAL = "169.254.7.7";
const LOOPBACKS = ["127.0.0.1", "::1"];
const OUTSIDE = [...WORLD[4], ...WORLD[6], LINK_LOCAL];
const PORTS: readonly (readonly [number, number])[] = [
  [443, 443],
  [442, 443],
  [444, 65535],
];
/** A run goes on until it has had each of these, whatever its seed. */
const NEEDED_CASES = [
  ...["allowed by a name", "allowed by a wildcard", "allowed by host-gateway", "look-ups with NXDOMAIN"],
  ...["refused for not given", "refused for another port", "refused for a local address"],
  ...["refused for a node's address", "refused for a wildcard's private address"],
];
const CALLS_PER_LOOK_UP = 2;
const CALLS_PER_LIST = 20;
const CALLS_PER_FAULT = 100;

const familyOf = (address: string): Family => (address.includes(":") ? 6 : 4);
const inFamily = (addresses: readonly string[], family: Family) => addresses.filter((one) => familyOf(one) === family);
const inAnyCase = (pick: Choose, name: string) => name.replace(/[a-z]/g, (one) => pick(one, one, one.toUpperCase()));

function randomEntry(pick: Choose): Entry {
  const name = `${inAnyCase(pick, pick(...LISTED))}${pick("", "", ".")}`;
  const other = pick("host-gateway", "host-gateway", "public", "198.18.0.0/24", "2001:db8:f::/64", "10.0.0.0/8");
  const addresses = pick(name, name, name, name, other);
  return pick(true, false)
    ? { addresses }
    : { addresses, ports: pick(...PORTS), protocol: pick(undefined, "tcp", "udp") };
}

/** Keeps some entries of a list, and adds others. */
function nextList(pick: Choose, list: readonly Entry[]): readonly Entry[] {
  const kept = list.filter(() => pick(true, false));
  return [...kept, ...Array.from({ length: pick(1, 2, 3) }, () => randomEntry(pick))];
}

function randomRecords(pick: Choose, name: string, places: readonly string[]): Records {
  const some = (length: number) => [...new Set(Array.from({ length }, () => pick(...places)))];
  const others = NAMES.filter((other) => other !== name);
  const aliases = pick<readonly string[]>([], [], ["edge.cdn.example"], [pick(...others), "edge.cdn.example"]);
  const strayOwner = pick(...others.filter((other) => !aliases.includes(other)));
  return { aliases, addresses: [...some(pick(2, 4, 6)), ...LOOPBACKS], strays: some(pick(0, 2)), strayOwner };
}

function zoneOf(records: ReadonlyMap<string, Records>): Zone {
  return (name, family) => {
    const { aliases, addresses, strays, strayOwner } = records.get(name)!;
    const chain = [name, ...aliases];
    const foreign = inFamily(strays, family).map((address) => addressRecord(strayOwner, address));
    const answers = [
      ...foreign,
      ...aliases.map((alias, at) => aliasRecord(chain[at]!, alias)),
      ...inFamily(addresses, family).map((address) => addressRecord(chain.at(-1)!, address)),
      ...(foreign.length > 0 ? [aliasRecord("unasked.example", strayOwner)] : []),
    ];
    return { answers, additionals: foreign };
  };
}

/** Starts the tasks without a list, and a server at every address. @returns the addresses of tswarm0 */
async function prepare(site: NameSite): Promise<readonly string[]> {
  for (const id of TASK_IDS) await site.setTask(id, undefined, { serviceId: TASKS[id] });
  const bridge = site.bridgeAddresses();
  site.addToWorld(...OUTSIDE);
  for (const port of WORLD_PORTS) {
    for (const address of [...OUTSIDE, ...OTHER_NODE]) await site.serve(site.world, address, port);
    for (const address of [...site.ownAddresses, ...bridge]) await site.serve(site.host.host.namespace, address, port);
  }
  return bridge;
}

/** Returns the events that must change nothing, by their names. */
function disturbances(site: NameSite, list: string): Readonly<Record<string, () => Promise<void>>> {
  return {
    kill: () => site.restart("kill"),
    flush: () => {
      site.flush();
      return site.untilRestored();
    },
    "new task": async () => {
      await site.removeTask("web2");
      await site.setTask("web2", list, { serviceId: TASKS.web2 });
    },
    "restart without rules": () => site.restart("stop", () => site.flush()),
  };
}

export async function compareNames(t: ExecutionContext, site: NameSite, connections: number): Promise<void> {
  const pick = seededChoice();
  const bridge = await prepare(site);
  const nodes = [...site.ownAddresses, ...OTHER_NODE];
  const places = [...OUTSIDE, ...nodes, ...bridge];
  const newModel = () => new Destinations({ nodes, host: site.ownAddresses[0], bridge });
  const models = { web: newModel(), mail: newModel() };
  const records = new Map(NAMES.map((name) => [name, randomRecords(pick, name, places)]));
  site.zone = zoneOf(records);
  const faults: string[] = [];
  const steps: string[] = [];
  const counts: Record<string, number> = {};
  const count = (what: string): void => {
    counts[what] = (counts[what] ?? 0) + 1;
  };
  let list: readonly Entry[] = [];
  let made = 0;

  const changeList = async (): Promise<void> => {
    list = nextList(pick, list);
    steps.push(`list ${label(list)}`);
    for (const id of TASK_IDS) await site.setTask(id, label(list));
    for (const model of Object.values(models)) model.setList(list, (name) => records.get(name)!.addresses);
  };
  /** @returns the addresses that the name server has for this question, also if they were not given */
  const lookUp = async (id: keyof typeof TASKS): Promise<readonly string[]> => {
    const model = models[TASKS[id]];
    const anyName = pick(...NAMES);
    const name = pick(anyName, pick(anyName, ...NAMES.filter((one) => model.resolves(one))));
    const family = pick<Family>(4, 6);
    if (pick(true, false)) records.set(name, randomRecords(pick, name, places));
    const { addresses, strays } = records.get(name)!;
    const all = inFamily([...strays, ...addresses], family);
    const askedBefore = site.upstream.asked.length;
    const answer = await site.lookUp(id, inAnyCase(pick, name), family);
    const seen = { answer, isForwarded: site.upstream.asked.length > askedBefore };
    const isResolved = model.resolves(name);
    steps.push(`${id} asks for ${name}: ${JSON.stringify(records.get(name))}, family ${family}`);
    if (!isDeepStrictEqual(seen, { answer: isResolved ? all : "NXDOMAIN", isForwarded: isResolved })) {
      faults.push(`${id} asked for ${name} with ${label(list)}: ${JSON.stringify(seen)}`);
    }
    if (isResolved) model.noteAnswer(name, inFamily(addresses, family));
    else count("look-ups with NXDOMAIN");
    return all.filter((address) => !LOOPBACKS.includes(address));
  };
  const connect = async (id: keyof typeof TASKS, to: string): Promise<void> => {
    const call = site.callOf(id, to, pick(443, ...WORLD_PORTS), pick("tcp", "udp"));
    const { isAllowed, reason } = models[TASKS[id]].verdict(call);
    const message = `call ${made++}`;
    const outcome = await site.ask(call, message);
    const isRefused = ["ECONNREFUSED", "EPERM"].includes(outcome) && !site.received.includes(message);
    const expected = `${isAllowed ? "allowed by" : "refused for"} ${reason}`;
    count(expected);
    if (isAllowed ? outcome === "answered" : isRefused) return;
    faults.push(`${id} to ${to} ${call.port}/${call.protocol} with ${label(list)}: ${outcome}, but is ${expected}`);
  };

  const isEnough = (): boolean => made >= connections && NEEDED_CASES.every((what) => what in counts);
  while (!isEnough() && faults.length === 0) {
    if (made % CALLS_PER_LIST === 0) await changeList();
    // Each disturbance comes when a list has learned some addresses.
    if (made % CALLS_PER_FAULT === CALLS_PER_LIST / 2 + 2 * CALLS_PER_LIST) {
      const all = Object.entries(disturbances(site, label(list)));
      const [what, disturb] = all[Math.floor(made / CALLS_PER_FAULT) % all.length]!;
      steps.push(what);
      await disturb();
    }
    const asker = pick(...TASK_IDS);
    const given = await lookUp(asker);
    for (let call = 0; call < CALLS_PER_LOOK_UP; call++) {
      const anywhere = pick(...places);
      await connect(pick(asker, pick(...TASK_IDS)), pick(anywhere, ...given, ...(call === 0 ? given : places)));
    }
  }
  if (faults.length > 0) t.log(steps.slice(-30).join("\n"));
  t.deepEqual(faults, []);
  t.log(counts);
}
