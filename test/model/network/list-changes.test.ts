/** Tests what follows from a change of a service's lists of addresses: for warnings, rollbacks and old tasks. */
import test from "ava";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NetworkSpec, ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { PortConfig_PublishMode as PublishMode } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { RouteRules } from "../../../src/api/generated/tswarm/v1/route_rules.js";
import { bypassesOf } from "../../../src/model/ingress/route-bypass.js";
import { taskClients } from "../../../src/model/network/allow-list-labels.js";
import { wideningWarnings } from "../../../src/model/network/list-widening.js";
import { listWarnings } from "../../../src/model/network/listed-ports.js";
import { meshPortFields } from "../../../src/model/ports/publish-rows.js";
import { safeRollback } from "../../../src/model/updates/safe-rollback.js";

/** @param text such as "from=10.0.0.1 to=none 8080:80"; without ports it has 5432:5432, and with "-" none */
function spec(text: string): ServiceSpec {
  const labels = [...text.matchAll(/(from|to)=(\S+)/g)].map(([, name, list]) => [`tswarm.allow-${name}`, list]);
  const pairs = text.split(" ").filter((word) => /^\d+:\d+$/.test(word));
  const ports = (pairs.length > 0 || text.endsWith("-") ? pairs : ["5432:5432"]).map((pair) => {
    const [publishedPort, targetPort] = pair.split(":").map(Number);
    return { publishedPort, targetPort, publishMode: PublishMode.HOST };
  });
  return ServiceSpec.fromPartial({ annotations: { labels: Object.fromEntries(labels) }, endpoint: { ports } });
}

const more = (entry: string) =>
  `to becomes less strict: its entry "${entry}" lets the service's tasks connect to more destinations`;

for (const [before, after, warning] of [
  ["", "from=0.0.0.0/0 to=public", ""],
  ["from=10.0.0.0/24", "from=10.0.0.128/25,10.0.0.0/25", ""],
  ["from=10.0.0.0/24", "from=none", ""],
  ["from=10.0.0.0/24", "from=10.0.0.0/24:5432", ""],
  ["from=10.0.0.0/24", "-", ""],
  ["from=10.0.0.1:5432", "from=10.0.0.1:5433 5433:5432", ""],
  ["from=10.0.0.1:5432", "from=10.0.0.1:5432 5432:5432 80:80", ""],
  ["from=10.0.0.0/24", "", "from is removed from the service: port 5432/tcp opens to all clients"],
  ["from=10.0.0.1 0:80", "0:80", "from is removed from the service: port ::80/tcp opens to all clients"],
  ["from=10.0.0.1:5432", "5433:5432", "from is removed from the service: port 5433/tcp opens to all clients"],
  [
    "from=10.0.0.0/24",
    "from=10.0.0.0/23",
    "from becomes less strict: port 5432/tcp opens to more clients, such as 10.0.1.0",
  ],
  [
    "from=0.0.0.0/0",
    "from=0.0.0.0/0,fd00::1",
    "from becomes less strict: port 5432/tcp opens to more clients, such as fd00::1",
  ],
  ["from=none 1:1 2:2", "from=none:1 1:1 2:2", "from becomes less strict: port 2/tcp opens to all clients"],
  ["from=none:1 1:1", "from=none:1 2:1", "from becomes less strict: port 2/tcp opens to all clients"],
  ["from=nonsense", "from=10.0.0.1", "from becomes less strict: port 5432/tcp opens to more clients, such as 10.0.0.1"],
  ["to=public", "to=public:443/tcp,192.0.2.7", ""],
  ["to=public:1-999", "to=public:443/tcp", ""],
  ["to=10.0.0.0/25,10.0.0.128/25:53", "to=10.0.0.0/24:53", ""],
  ["to=0.0.0.0/0,::/0", "", ""],
  ["to=none", "", "to is removed from the service: the service's tasks may connect to all addresses"],
  ["to=public", "to=public,10.0.0.5:22", more("10.0.0.5:22")],
  ["to=10.0.0.5:53/udp", "to=10.0.0.5:53", more("10.0.0.5:53")],
  ["to=public:1-65535", "to=public", more("public")],
  ["to=a.example:443", "to=A.Example.:443/tcp", ""],
  ["to=*.example", "to=a.example:443,*.b.example", ""],
  ["to=public:443", "to=a.example:443,*.b.example:443", ""],
  ["to=public", "to=public,*.example", ""],
  ["to=0.0.0.0/0,::/0", "to=public,db.internal,host-gateway", ""],
  ["to=host-gateway", "to=host-gateway:5432", ""],
  ["to=none", "to=a.example:443", more("a.example:443")],
  ["to=a.example", "to=a.example,b.example", more("b.example")],
  ["to=a.example:443", "to=a.example:80-443", more("a.example:80-443")],
  ["to=a.example", "to=*.example", more("*.example")],
  ["to=*.a.example", "to=a.example", more("a.example")],
  ["to=*.a.example", "to=*.example", more("*.example")],
  ["to=public:443", "to=a.example:25", more("a.example:25")],
  ["to=public", "to=public,db.example:5432", more("db.example:5432")],
  ["to=public", "to=db.internal", more("db.internal")],
  ["to=a.example:443", "to=public:443", more("public:443")],
  ["to=public,a.example", "to=host-gateway:5432", more("host-gateway:5432")],
  ["to=host-gateway:5432", "to=host-gateway", more("host-gateway")],
  ["to=host-gateway", "to=a.example", more("a.example")],
  ["to=a.example", "", "to is removed from the service: the service's tasks may connect to all addresses"],
] as const) {
  test(`a change from "${before}" to "${after}" ${warning ? "widens" : "widens nothing"}`, (t) => {
    t.deepEqual(wideningWarnings(spec(before), spec(after)), warning ? [`label tswarm.allow-${warning}`] : []);
  });
}

for (const [before, after, warning] of [
  [
    "from=none:5432",
    "from=none:5432 5432:5432 80:80",
    /^port 80\/tcp opens to all clients, .* ADDRESS:80\/tcp to that label, /,
  ],
  [
    "from=none:1 1:1",
    "from=none:1 1:1 2:2 3:3 9:9",
    /^ports 2-3\/tcp, 9\/tcp open to all .* ADDRESS:2-3\/tcp to that label, /,
  ],
  ["from=none:1 1:1", "from=none:1 1:1 0:80", /^port ::80\/tcp opens to all .* an entry without a port to that label$/],
  ["1:1", "from=none:1 1:1 2:2", /^port 2\/tcp opens to all clients/],
  [
    "from=none:1 1:1",
    "from=none:1 2:1",
    /^label tswarm.allow-from becomes less strict: port 2\/tcp opens to all clients$/,
  ],
  [
    "from=none 1:1",
    "from=none:1 1:1 2:2",
    /^label tswarm.allow-from becomes less strict: port 2\/tcp opens to all clients$/,
  ],
  ["from=none:1 1:1", "from=none:1-2 1:1 2:2", /^$/],
  ["from=10.0.0.1 1:1", "from=10.0.0.1 1:1 2:2", /^$/],
  ["from=none:1 1:1 2:2", "from=none:1 1:1 2:3", /^$/],
  ["to=none 1:1", "to=none 1:1 2:2", /^$/],
] as const) {
  test(`the ports that are added from "${before}" to "${after}" get the warning ${warning}`, (t) => {
    t.regex(listWarnings(spec(before), spec(after)).join("\n"), warning);
  });
}

for (const [previous, failed, restored] of [
  ["", "from=10.0.0.1 to=none", "from=10.0.0.1 to=none"],
  ["from=10.0.0.1 to=none", "", "from=10.0.0.1 to=none"],
  ["from=10.0.0.0/24 to=public:443", "from=10.0.0.1 to=public", "from=10.0.0.1 to=public:443"],
  ["", "from=10.0.0.1:5432,none:9000 5432:5432 9000:9000", "from=10.0.0.1:5432"],
  ["", "from=none:9000 5432:5432 9000:9000", ""],
  ["80:80", "from=10.0.0.1", "from=10.0.0.1 80:80"],
  ["from=10.0.0.1:5432", "from=10.0.0.1:5433 5433:5432", "from=10.0.0.1:5432"],
  ["", "from=10.0.0.1:5433 5433:5432", undefined],
  ["from=10.0.0.1", "from=10.0.0.2", "from=10.0.0.2"],
  ["to=public:80", "to=public:443", "to=public:443"],
  ["to=a.example:443", "to=public:443", "to=a.example:443"],
  ["to=public:443", "to=a.example:443", "to=a.example:443"],
  ["to=a.example", "to=a.example,b.example", "to=a.example"],
  ["to=a.example,host-gateway", "to=a.example", "to=a.example"],
  ["from=10.0.0.1 1:1 2:2", "from=10.0.0.2:1 1:1", undefined],
] as const) {
  test(`an automatic rollback from "${failed}" to "${previous}" ${restored === undefined ? "pauses" : "opens nothing"}`, (t) => {
    const { spec: result, notes } = safeRollback(spec(failed), spec(previous));
    t.deepEqual(result, restored === undefined ? undefined : spec(restored));
    t.is(notes.obstacle?.kind, restored === undefined ? "would-open" : undefined);
    t.is(notes.kept !== undefined, restored !== undefined && restored !== previous);
  });
}

test("an automatic rollback pauses where the list that it would keep cannot hold", (t) => {
  const having = (task: object) => ServiceSpec.fromPartial({ ...spec(""), task });
  const macvlan = () => NetworkSpec.fromPartial({ driverConfig: { name: "macvlan" } });
  const sidecar = having({ runtime: { $case: "container", value: { labels: { "tswarm.network-of": "vpn" } } } });
  for (const { notes } of [
    safeRollback(spec("to=none"), spec(""), true),
    safeRollback(spec("to=none"), having({ networks: [{ target: "lan" }] }), false, macvlan),
    safeRollback(spec("to=none"), sidecar),
  ]) {
    t.deepEqual(notes.obstacle, { kind: "would-open", text: "addresses that tswarm.allow-to forbids" });
  }
});

for (const [ofTask, previous, present, clients] of [
  ["from=10.0.0.1", "", "", undefined],
  ["from=10.0.0.1", "", "80:80", "none:5432/tcp"],
  ["", "from=10.0.0.1:5432", "80:80", "none:5432/tcp"],
  ["from=see-service", "", "from=10.0.0.1:80 80:80", "10.0.0.1:80,none:5432/tcp"],
  ["from=10.0.0.1", "", "from=10.0.0.2 80:80", "10.0.0.2"],
  ["from=none:2-4,none:6 1:1 2:2 3:3 4:4 6:6", "", "-", "none:2-4/tcp,none:6/tcp"],
  ["from=10.0.0.1 0:80", "", "0:80", undefined],
  ["from=10.0.0.1 0:80", "", "0:81", "none:32768/tcp"],
] as const) {
  test(`a task with "${ofTask}" of a service that went from "${previous}" to "${present}" has the clients ${clients}`, (t) => {
    const { annotations, endpoint } = spec(ofTask);
    const ports = endpoint!.ports.map((port) => ({ ...port, publishedPort: port.publishedPort || 32768 }));
    const task = Task.fromPartial({
      serviceAnnotations: annotations,
      endpoint: { spec: endpoint, ports: endpoint!.ports },
      status: { portStatus: { ports } },
    });
    t.is(taskClients(task, spec(present), spec(previous)), clients);
  });
}

test("a port with a list of clients is no way past the rules of a route", (t) => {
  const rules = RouteRules.fromPartial({ allowed: ["10.0.0.0/8"] });
  const bypass = (text: string) => bypassesOf(spec(text), 80, rules)[0]?.publishedPort;
  t.deepEqual([bypass("from=none:81 81:80"), bypass("from=none:81 81:80 82:80")], [undefined, 82]);
});

for (const [text, open, guarded, allowFrom] of [
  ["80:80 5432:5432", [80, 5432], undefined, undefined],
  ["from=10.0.0.1 80:80 5432:5432", [], [80, 5432], "10.0.0.1"],
  ["from=10.0.0.1:5432 80:80 5432:5432", [80], [5432], "10.0.0.1:5432"],
  ["from=10.0.0.1:5433 80:80 5432:5432", [], [80, 5432], "none"],
  ["from=office 80:80", [], [80], "office"],
] as const) {
  test(`with ${text}, a Docker node opens the ports [${open}] of the mesh`, (t) => {
    const stored = spec(text);
    const ports = stored.endpoint!.ports.map((port) => ({ ...port, publishMode: PublishMode.INGRESS }));
    const row = meshPortFields({ spec: stored, endpoint: { spec: stored.endpoint, ports, virtualIps: [] } });
    const numbers = [row.ports, row.guarded?.ports].map((some) => some?.map(({ publishedPort }) => publishedPort));
    t.deepEqual([...numbers, row.guarded?.allowFrom], [open, guarded, allowFrom]);
  });
}
