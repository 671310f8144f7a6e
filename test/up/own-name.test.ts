/** Where the name of its own service leads a task. */
import test from "ava";
import { CLASS_IN, TYPE } from "../../src/agent/dns/constants.js";
import { SandboxNames } from "../../src/agent/dns/sandbox-names.js";
import { buildZone } from "../../src/agent/dns/zone.js";
import { RowTable } from "../../src/agent/network/rows/row-table.js";
import { SharedDestinations } from "../../src/agent/network/wanted/virtual-services.js";
import { type Endpoint, EndpointState, RowUpdate, ServiceResolution } from "../../src/api/generated/tswarm/v1/link.js";
import type { Readiness } from "../../src/model/readiness/readiness.js";
import { rotatedRow } from "../../src/model/readiness/rotation.js";
import { rows, task } from "../agent/dns/sandbox.js";
import { serviceRow } from "../agent/network/rows.js";

const { ENDPOINT_CONNECTED: STARTING, ENDPOINT_ACTIVE: ACTIVE, ENDPOINT_DRAINING: STOPPING } = EndpointState;
const NETWORK = { id: "n1", name: "shop", subnet: "10.0.1.0/24", ingress: false };
const [VIP, OWN, OTHER] = ["10.0.1.2", "10.0.1.11", "10.0.1.12"];
const WEB = serviceRow({ serviceId: "web", name: "shop_web", aliases: ["web", "www"], virtualAddress: VIP });

function row(number: number, state: EndpointState, slot = 1, readiness?: Readiness): Endpoint {
  const standing = readiness && { readiness, term: 0, hasPrimaryCheck: readiness === "standby" };
  return rotatedRow(task(number, { serviceId: "web", taskId: `t${number}`, slot, state }), standing);
}

const CASES: readonly (readonly [what: string, tasks: Endpoint[], reached: string, underCompose?: string])[] = [
  ["starts alone", [row(1, STARTING)], OWN, OWN],
  ["runs alone", [row(1, ACTIVE)], OWN, OWN],
  ["starts beside its predecessor", [row(1, STARTING), row(2, ACTIVE)], OTHER, OWN],
  ["starts while its predecessor stops", [row(1, STARTING), row(2, STOPPING)], OWN, OWN],
  ["starts with another replica", [row(1, STARTING), row(2, STARTING, 2)], OWN, VIP],
  ["is unhealthy", [row(1, ACTIVE, 1, "unhealthy")], OWN, OWN],
  ["is a standby", [row(1, ACTIVE, 1, "standby"), row(2, STARTING, 2)], "", VIP],
  ["stops", [row(1, STOPPING)], "", VIP],
];

for (const [what, endpoints, reached, underCompose] of CASES) {
  test(`by its service's names, a task that ${what} reaches ${reached || "nobody"}`, (t) => {
    const table = new RowTable();
    table.apply(RowUpdate.fromPartial({ endpoints }), () => false);
    const backends = (from: string) =>
      new SharedDestinations(table)
        .seenFrom(from, "web/n1", "address")
        .flatMap((one) => (one.weight ? one.address : []));
    t.is(backends(OWN).join(), reached);
    t.is(backends("10.0.1.99").length, endpoints.filter(({ state }) => state === ACTIVE).length);
    for (const key of ["web", "www", "shop_web", "web.shop"]) {
      const answer = (resolution: ServiceResolution, hasComposeMeaning: boolean) => {
        const zone = buildZone(rows([{ ...WEB, resolution }], endpoints), "n1", { balancesIpv6: false });
        const asker = { id: "t1", name: "", hostname: "", serviceId: "web", stack: "shop", attachments: [] };
        const names = new SandboxNames({ ...asker, hasComposeMeaning }, [NETWORK], () => zone);
        const found = names.resolve({ key, type: TYPE.A, class: CLASS_IN });
        return found.kind === "addresses" ? found.records.addresses.join() : "";
      };
      t.is(answer(ServiceResolution.SERVICE_DNSRR, false), reached);
      t.deepEqual([answer(WEB.resolution, false), answer(WEB.resolution, true)], [VIP, underCompose]);
    }
  });
}
