/** The stacks "shop" and "blog" each have a service "db", on their own networks and on a shared one. */
import test from "ava";
import { CLASS_IN, TYPE } from "../../../src/agent/dns/constants.js";
import { SandboxNames } from "../../../src/agent/dns/sandbox-names.js";
import { ZoneTable } from "../../../src/agent/dns/zone-table.js";
import { EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import { serviceRow } from "../network/rows.js";
import { rows, task } from "./sandbox.js";

const SHARED = { id: "n1", name: "a-shared", subnet: "10.0.1.0/24", ingress: false };
const OWN = { id: "n2", name: "shop_default", subnet: "10.0.2.0/24", ingress: false };

const zones = new ZoneTable({ balancesIpv6: false });
zones.reconcile(
  rows(
    [
      serviceRow({ serviceId: "s1", name: "shop_db", aliases: ["db"], virtualAddress: "10.0.1.2" }),
      serviceRow({ serviceId: "s2", name: "blog_db", aliases: ["db"], virtualAddress: "10.0.1.3" }),
      serviceRow({ serviceId: "s3", name: "shop_eu_db", aliases: ["db"], virtualAddress: "10.0.1.4" }),
      serviceRow({ serviceId: "s4", name: "cache", virtualAddress: "10.0.1.5" }),
      serviceRow({
        serviceId: "s5",
        networkId: "n2",
        name: "shop_cache",
        aliases: ["cache"],
        virtualAddress: "10.0.2.5",
      }),
    ],
    [task(1, { serviceId: "s1" }), task(2, { serviceId: "s2" })],
  ),
);

const CASES = [
  ["shop", "db", "10.0.1.2"],
  ["blog", "db", "10.0.1.3"],
  ["shop_eu", "db", "10.0.1.4"],
  ["shop", "db.a-shared", "10.0.1.2"],
  ["blog", "tasks.db", "10.0.1.12"],
  ["shop", "blog_db", "10.0.1.3"],
  ["shop", "cache", "10.0.2.5"],
  ["shop", "cache.a-shared", "10.0.1.5"],
  ["blog", "cache", "10.0.1.5, ambiguous"],
  [undefined, "db", "10.0.1.2 10.0.1.3 10.0.1.4, ambiguous"],
] as const;

for (const [stack, key, expected] of CASES) {
  test(`${key}, asked in ${stack ?? "no stack"}, is ${expected}`, (t) => {
    const asker = { id: "t9", name: "app.1.t9", hostname: "t9", stack, attachments: [] };
    const names = new SandboxNames(asker, [SHARED, OWN], (id) => zones.zone(id));
    const found = names.resolve({ key, type: TYPE.A, class: CLASS_IN });
    const note = found.kind === "addresses" && found.isAmbiguous ? ", ambiguous" : "";
    t.is(found.kind === "addresses" ? found.records.addresses.join(" ") + note : found.kind, expected);
  });
}

test("a task that starts takes its host name from nobody", (t) => {
  const starting = { taskAliases: ["cache", "node", "lone"], state: EndpointState.ENDPOINT_CONNECTED };
  const table = new ZoneTable({ balancesIpv6: false });
  const cache = serviceRow({ serviceId: "s5", networkId: "n2", name: "cache", virtualAddress: "10.0.2.5" });
  table.reconcile(rows([cache], [task(1, starting)]));
  const attachments = [{ networkId: "n1", addressPrefix: "10.0.1.19/24" }];
  const asker = { id: "t9", name: "app.1.t9", hostname: "node", attachments };
  const names = new SandboxNames(asker, [SHARED, OWN], (id) => table.zone(id));
  const answers = ["cache", "node", "node.a-shared", "lone"].map((key) => {
    const found = names.resolve({ key, type: TYPE.A, class: CLASS_IN });
    return found.kind === "addresses" && found.records.addresses.join();
  });
  t.deepEqual(answers, ["10.0.2.5", "10.0.1.19", "10.0.1.19", "10.0.1.11"]);
});
