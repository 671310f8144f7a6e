import test from "ava";
import type { DnsMessage } from "../../../src/agent/dns/message.js";
import { ServiceResolution } from "../../../src/api/generated/tswarm/v1/link.js";
import { serviceRow } from "../network/rows.js";
import { addressesIn, ask, namesOf, query, rows, task } from "./sandbox.js";

const CASES: readonly (readonly [
  title: string,
  name: string,
  unreachable: readonly number[],
  slots: readonly number[],
])[] = [
  ["a service's name leaves out unreachable tasks", "web", [2], [1, 3]],
  ["so does its list of tasks", "tasks.web", [1, 2], [3]],
  ["all tasks stay when none seems reachable", "tasks.web", [1, 2, 3], [1, 2, 3]],
  ["an unreachable task keeps its own name", "host-2", [2], [2]],
];

for (const [title, name, unreachable, slots] of CASES) {
  test(title, (t) => {
    const service = serviceRow({ resolution: ServiceResolution.SERVICE_DNSRR, virtualAddress: "" });
    const tasks = [1, 2, 3].map((slot) => task(slot, { isUnreachable: unreachable.includes(slot) }));
    t.deepEqual(
      addressesIn(ask(namesOf(rows([service], tasks)), query(name)) as DnsMessage).sort(),
      slots.map((slot) => task(slot).address),
    );
  });
}
