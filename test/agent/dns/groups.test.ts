/** What the members of a group find by the names of each other's services. */
import test from "ava";
import { CLASS_IN, TYPE } from "../../../src/agent/dns/constants.js";
import { SandboxNames } from "../../../src/agent/dns/sandbox-names.js";
import { ZoneTable } from "../../../src/agent/dns/zone-table.js";
import { EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import type { Readiness } from "../../../src/model/readiness/readiness.js";
import { rotatedRow } from "../../../src/model/readiness/rotation.js";
import { serviceRow } from "../network/rows.js";
import { rows, task } from "./sandbox.js";

const { ENDPOINT_CONNECTED: STARTING, ENDPOINT_ACTIVE: ACTIVE, ENDPOINT_DRAINING: STOPPING } = EndpointState;
const NETWORK = { id: "n1", name: "shop", subnet: "10.0.1.0/24", ingress: false };
const SERVICES = [
  serviceRow({ serviceId: "e1", name: "db_e1", aliases: ["e1"], virtualAddress: "10.0.1.2", group: "db_etcd" }),
  serviceRow({ serviceId: "e2", name: "db_e2", aliases: ["e2"], virtualAddress: "10.0.1.3", group: "db_etcd" }),
  serviceRow({ serviceId: "app", name: "db_app", virtualAddress: "10.0.1.4" }),
  serviceRow({ serviceId: "other", name: "db_other", virtualAddress: "10.0.1.5", group: "db_nats" }),
];

type Tasks = readonly (readonly [slot: number, state: EndpointState, readiness?: Readiness])[];

/** Returns the addresses and the TTL that a task gets. The tasks of e1 are t1, t2 and so on, with addresses from 10.0.1.11. */
function answer(ofE1: Tasks, serviceId: string, key: string, id = "t9"): string {
  const zones = new ZoneTable({ balancesIpv6: false });
  const tasks = ofE1.map(([slot, state, readiness], at) => {
    const row = task(at + 1, { serviceId: "e1", taskId: `t${at + 1}`, slot, state });
    return rotatedRow(row, readiness && { readiness, term: 0, hasPrimaryCheck: true });
  });
  zones.reconcile(rows(SERVICES, tasks));
  const asker = { id, name: id, hostname: id, serviceId, stack: "db", attachments: [] };
  const names = new SandboxNames(asker, [NETWORK], (networkId) => zones.zone(networkId));
  const found = names.resolve({ key, type: TYPE.A, class: CLASS_IN });
  return found.kind === "addresses"
    ? `${found.records.addresses.join(" ")} for ${found.records.ttlSeconds}`
    : found.kind;
}

const one = (slot: number, state: EndpointState, readiness?: Readiness) => [slot, state, readiness] as const;

const CASES: readonly (readonly [string, Tasks, string])[] = [
  ["that starts", [one(1, STARTING)], "10.0.1.11"],
  ["that runs", [one(1, ACTIVE)], "10.0.1.11"],
  ["that stops while its successor waits", [one(1, STOPPING), one(1, STARTING)], "10.0.1.11"],
  ["whose successor runs", [one(1, STOPPING), one(1, ACTIVE)], "10.0.1.12"],
  ["without a task", [], "10.0.1.2"],
  ["with replicas that start", [one(1, STARTING), one(2, STARTING)], "10.0.1.11 10.0.1.12"],
  ["with replicas of which one runs", [one(1, STARTING), one(2, ACTIVE)], "10.0.1.2"],
  ["that is a standby", [one(1, ACTIVE, "standby")], "10.0.1.11"],
  ["with a standby and no primary", [one(1, ACTIVE, "standby"), one(2, ACTIVE, "unhealthy")], "10.0.1.2"],
  ["with unhealthy replicas", [one(1, ACTIVE, "unhealthy"), one(2, ACTIVE, "unhealthy")], "10.0.1.11 10.0.1.12"],
];

for (const [what, tasks, expected] of CASES) {
  test(`a service ${what} is ${expected} to its group, and its virtual IP to others`, (t) => {
    for (const key of ["e1", "db_e1", "e1.shop"]) {
      t.is(answer(tasks, "e2", key), `${expected} for 5`);
      for (const stranger of ["app", "other"]) t.is(answer(tasks, stranger, key), "10.0.1.2 for 600");
    }
  });
}

test("a member's own name is its own address, also while its predecessor runs", (t) => {
  t.is(answer([one(1, ACTIVE), one(1, STARTING)], "e1", "e1", "t2"), "10.0.1.12 for 5");
});

test("other names mean the same to a member as to anybody", (t) => {
  t.is(answer([one(1, STARTING)], "e2", "tasks.e1"), "empty");
  t.is(answer([], "e2", "db_app"), "10.0.1.4 for 600");
});
