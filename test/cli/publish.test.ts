/** Tests the flags that publish a port on one address, and what tsctl says of such ports. */
import test from "ava";
import { Node, Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { UsageError } from "../../src/cli/failure.js";
import { closedPortWarnings } from "../../src/cli/net/check/closed-ports.js";
import { portWarnings } from "../../src/cli/service/port-warnings.js";
import { draftService } from "../../src/cli/service/spec/create.js";
import { readServiceUpdate } from "../../src/cli/service/spec/update.js";
import { formatPorts } from "../../src/cli/values/port.js";
import { restrictionOf } from "../../src/model/ports/publish-label.js";
import { AGENT_LABELS } from "../agent-labels.js";

const created = (...publish: readonly string[]) => draftService({ name: "db", publish }, ["server"], {}).spec;
const shown = (spec: ServiceSpec) => formatPorts(spec.endpoint!.ports, restrictionOf(spec).addressesOf).join(" ");

test("--publish takes an address, a prefix or an interface", (t) => {
  const cases = [
    ["127.0.0.1:5432:5432 [::1]:5432:5432 80:80", "*:80->80/tcp 127.0.0.1:5432->5432/tcp [::1]:5432->5432/tcp"],
    ["10.0.0.0/24:81-83:81-83/udp 84:84/udp", "10.0.0.0/24:81-83->81-83/udp *:84->84/udp"],
    ["published=80,target=8,mode=host,host_ip=wg0", "wg0:80->8/tcp"],
    ["[fd00::/64]::80", "[fd00::/64]:->80/tcp"],
    ["0.0.0.0:80:80 [::]:80:80", "*:80->80/tcp"],
  ] as const;
  for (const [flags, ports] of cases) t.is(shown(created(...flags.split(" "))), ports);
  t.deepEqual(created("0.0.0.0:80:80"), created("80:80"));
  t.throws(() => created("127.0.0.1:80"), { message: /only one port; write 127.0.0.1:80:80$/ });
  for (const flags of ["80:80 127.0.0.1:80:80", "8080:80:80", "127.0.0.1:80:80 [::1]:80:81", "target=80,host_ip"]) {
    t.throws(() => created(...flags.split(" ")), { instanceOf: UsageError }, flags);
  }
});

const UPDATES: readonly (readonly [flags: Record<string, readonly string[]>, outcome: string | RegExp])[] = [
  [{ publishAdd: ["[::1]:81:8"] }, "*:80->80/tcp [::1]:81->8/tcp wg0:81->8/tcp wg1:81->8/tcp"],
  [{ publishAdd: ["lo:80:80"] }, "lo:80->80/tcp wg0:81->8/tcp wg1:81->8/tcp"],
  [{ publishAdd: ["0.0.0.0:81:8"] }, "*:80->80/tcp *:81->8/tcp"],
  [{ publishRm: ["wg0:81:8"] }, "*:80->80/tcp wg1:81->8/tcp"],
  [{ publishRm: ["wg0:81:8", "wg1:81:8"] }, "*:80->80/tcp"],
  [{ publishRm: ["8"] }, "*:80->80/tcp"],
  [{ publishRm: ["80"], publishAdd: ["82:80"] }, "wg0:81->8/tcp wg1:81->8/tcp *:82->80/tcp"],
  [{ publishRm: ["8"], publishAdd: ["wg2:82:8"] }, "*:80->80/tcp wg2:82->8/tcp"],
  [{ publishRm: ["8"], publishAdd: ["82:8"], labelAdd: ["tswarm.publish-on=wg2:82"] }, "*:80->80/tcp wg2:82->8/tcp"],
  [
    { publishAdd: ["81:8"] },
    /port 81\/tcp is published only on wg0, wg1, .*; put an address before the port, or 0.0.0.0/,
  ],
  [{ publishRm: ["8"], publishAdd: ["82:8"] }, /is published only on/],
  [{ publishRm: ["8"], publishAdd: ["81:9"] }, /is published only on/],
  [{ publishRm: ["wg2:81:8"] }, /port 81\/tcp has no address wg2/],
  [{ publishRm: ["wg0:80:80"] }, /has no address wg0/],
];

test("--publish-add and --publish-rm keep the label in step, and open nothing unasked", (t) => {
  const spec = created("80:80", "wg0:81:8", "wg1:81:8");
  for (const [flags, outcome] of UPDATES) {
    const update = () => readServiceUpdate(flags, [], {}).apply(spec);
    if (typeof outcome === "string") t.is(shown(update()), outcome, JSON.stringify(flags));
    else t.throws(update, { instanceOf: UsageError, message: outcome }, JSON.stringify(flags));
  }
});

test("nodes without the address are named", (t) => {
  const node = (hostname: string, addresses?: string) => {
    const labels = addresses ? { ...AGENT_LABELS, "tswarm.addresses": addresses } : {};
    return Node.fromPartial({ description: { hostname, engine: { labels } } });
  };
  const nodes = [node("h1", "eth0=10.0.0.1,lo=127.0.0.1"), node("h2", "eth0=10.9.0.1"), node("h3")];
  const spec = created("10.0.0.0/24:80:80", "wg0:80:80");
  t.deepEqual(portWarnings(spec.endpoint!.ports, spec, nodes), [
    "no node has the interface wg0; the ports stay closed on that address until a node has it",
  ]);
  t.deepEqual(closedPortWarnings({ nodes, services: [Service.fromPartial({ spec })], networks: [], tasks: [] }), [
    "db is not published on node h2: no address matches 10.0.0.0/24, wg0",
    "db is not published on node h3: 10.0.0.0/24, wg0 needs tswarm instead of Docker",
  ]);
});

test("a leader that cannot restrict ports is named", (t) => {
  const warnings = (engine: object, publish = "127.0.0.1:80:80") => {
    const spec = created(publish);
    const leader = Node.fromPartial({ description: { hostname: "h1", engine }, managerStatus: { leader: true } });
    return portWarnings(spec.endpoint!.ports, spec, [leader]).at(-1);
  };
  t.is(
    warnings({ engineVersion: "29.7.2" }),
    "the service's ports may be open on all addresses instead of only the named ones, because the leader, h1, runs Docker",
  );
  t.is(warnings({ engineVersion: "29.7.2" }, "80:80"), undefined);
  t.is(warnings({ labels: AGENT_LABELS }), undefined);
});
