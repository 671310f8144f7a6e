/** Tests what a sandbox balances of the addresses and ports that services have lost. */
import test from "ava";
import { validateTogether } from "../../../ipvs/validation.js";
import { describeServices, SandboxServices } from "../../../src/agent/network/kernel/sandbox-services.js";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";
import { ClosedFrontends } from "../../../src/agent/network/wanted/closed-frontends.js";
import { ServiceMarks } from "../../../src/agent/network/wanted/service-marks.js";
import { SharedDestinations } from "../../../src/agent/network/wanted/virtual-services.js";
import type { RowUpdate } from "../../../src/api/generated/tswarm/v1/link.js";
import { endpoint, serviceRow, update } from "./rows.js";

type Change = Partial<RowUpdate>;

/** Returns the services of a task's sandbox on "back", or of the ingress sandbox, after the changes. */
function balanced(networkId: string, changes: readonly Change[]): readonly string[] {
  const rows = new RowTable();
  const closed = new ClosedFrontends();
  const shared = new SharedDestinations(rows);
  const services = new SandboxServices({
    balancer: undefined,
    sources: new Map(networkId === "back" ? [[networkId, "10.0.1.9"]] : []),
    sources6: new Map(),
    meshNetworkId: networkId === "ingress" ? networkId : undefined,
    marks: new ServiceMarks(),
    closed: closed.rows,
    shared,
    rows,
  });
  for (const change of changes.map(update)) {
    closed.close(change, rows);
    const { serviceKeys } = rows.apply(change);
    closed.trim(rows);
    shared.forget(serviceKeys);
    services.update(serviceKeys);
    validateTogether(services.list);
  }
  return services.list.map((service) => {
    const frontends = describeServices([service]).replace(/ backends=.*/, "");
    return `${service.id} ${frontends}: ${service.destinations.map(({ address, weight }) => `${address}*${weight}`)}`;
  });
}

function row(serviceId: string, ...published: readonly number[]) {
  const ports = published.map((publishedPort) => ({ name: "", protocol: "tcp", targetPort: 80, publishedPort }));
  return serviceRow({ serviceId, networkId: ports.length > 0 ? "ingress" : "back", virtualAddress: "10.0.1.2", ports });
}

function started(service: ReturnType<typeof row>, host: number): Change {
  const { serviceId, networkId } = service;
  const task = endpoint({ id: `task${host}`, serviceId, networkId, address: `10.0.1.${host}` });
  return { services: [service], endpoints: [task] };
}

const OLD = row("old");
const NEW = row("new");
const PORTS = row("old", 80, 443);
const removed = (service: typeof OLD): Change => ({ removedServices: [service] });
const ended = (host: number): Change => ({ removedEndpointIds: [`task${host}`] });
const FEWER_PORTS: Change = { ...started(row("old", 443), 4), ...removed(PORTS) };

const CASES: Readonly<Record<string, readonly [string, readonly Change[], readonly string[]]>> = {
  "a removed service gives its active task no new connections": [
    "back",
    [started(OLD, 3), removed(OLD)],
    ["old/back 10.0.1.2: 10.0.1.3*0"],
  ],
  "a removed service goes with its last task": ["back", [started(OLD, 3), removed(OLD), ended(3)], []],
  "a removed service without tasks goes at once": ["back", [{ services: [OLD] }, removed(OLD)], []],
  "a task takes over the virtual IP of a removed service": [
    "back",
    [started(OLD, 3), removed(OLD), { endpoints: started(NEW, 2).endpoints! }],
    [],
  ],
  "a successor drains the old task": [
    "back",
    [started(OLD, 3), removed(OLD), started(NEW, 4)],
    ["new/back 10.0.1.2: 10.0.1.4*1,10.0.1.3*0"],
  ],
  "two removed services share their virtual IP": [
    "back",
    [started(OLD, 3), removed(OLD), started(NEW, 4), removed(NEW)],
    ["old/back 10.0.1.2: 10.0.1.3*0,10.0.1.4*0"],
  ],
  "a successor takes one of two ports": [
    "ingress",
    [started(PORTS, 3), removed(PORTS), started(row("new", 80), 4)],
    ["new/ingress 80/tcp: 10.0.1.4*1,10.0.1.3*0", "old/ingress 443/tcp: 10.0.1.3*0"],
  ],
  "a removed port takes no new connections": [
    "ingress",
    [started(PORTS, 3), FEWER_PORTS],
    ["old/ingress 443/tcp: 10.0.1.3*1,10.0.1.4*1", "old/ingress/closed 80/tcp: 10.0.1.3*0,10.0.1.4*0"],
  ],
  "a removed port goes with the last task that had it": [
    "ingress",
    [started(PORTS, 3), FEWER_PORTS, ended(3)],
    ["old/ingress 443/tcp: 10.0.1.4*1"],
  ],
};

for (const [title, [networkId, changes, expected]] of Object.entries(CASES)) {
  test(title, (t) => t.deepEqual(balanced(networkId, changes), expected));
}
