/** What the Engine API adds to the engine's view of containers and networks. test/engine-api/comparison holds it against Docker's own. */
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import test from "ava";
import { Network } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { AttachedContainer } from "../../../src/api/generated/tswarm/v1/attachment.js";
import type { ApiCall } from "../../../src/engine-api/route.js";
import { containerToJson, summaryToJson } from "../../../src/engine-api/server/attached/container-json.js";
import { containerRule } from "../../../src/engine-api/server/views/container-filters.js";
import { networksNamed } from "../../../src/engine-api/server/views/network-json.js";
import { interfaceCounters, withNetworkStatistics } from "../../../src/engine-api/server/views/network-statistics.js";
import { Filters } from "../../../src/engine-api/swarm/filters.js";
import { listRule, networkPruneRule } from "../../../src/engine-api/swarm/network-filters.js";

const NOW_MS = Date.parse("2026-03-10T12:00:00Z");
const network = (name: string, ageHours: number, labels = {}, ingress = false) =>
  Network.fromPartial({
    id: `id${name}`,
    meta: { createdAt: { seconds: NOW_MS / 1000 - ageHours * 3600 } },
    spec: { annotations: { name, labels }, ingress },
  });
const SHOP = network("shop", 1, { team: "a", empty: "" });
const NETWORKS = [
  SHOP,
  network("shop_stock", 48, { team: "b" }),
  network("ingress", 99, {}, true),
  network("host", 99, { "com.docker.swarm.predefined": "true" }),
];
const asking = (filters: object) => ({ query: new URLSearchParams({ filters: JSON.stringify(filters) }) }) as ApiCall;
const namesOf = (networks: readonly Network[]) => networks.map(({ spec }) => spec?.annotations?.name).join(" ");

const DESK = AttachedContainer.fromPartial({
  networkMode: "shop",
  networks: [{ target: "idsh", aliases: ["till"] }],
  known: [{ target: "idsh", id: "idshop", name: "shop" }],
  attached: [{ network: SHOP, address: "10.0.1.5/24" }],
  ports: [{ protocol: "tcp", targetPort: 80, publishedPort: 8080 }],
});
const ENGINE_NETWORKS = { none: {}, app_default: { NetworkID: "abc", IPAddress: "172.19.0.2" } };
const LISTED = {
  Id: "1",
  Names: ["/desk"],
  State: "running",
  Labels: null,
  Mounts: [],
  HostConfig: { NetworkMode: "none" },
  Ports: [
    { PrivatePort: 80, Type: "tcp" },
    { IP: "::", PrivatePort: 53, PublicPort: 5300, Type: "udp" },
  ],
  NetworkSettings: { Networks: ENGINE_NETWORKS },
};

test("a standalone container keeps the engine's networks and ports beside the cluster's", (t) => {
  const engine = {
    Id: "0123456789abcdef",
    Name: "/desk",
    Mounts: [],
    HostConfig: { NetworkMode: "app_default" },
    State: { Running: true, Pid: 1 },
    Config: { Hostname: "counter", Labels: null, ExposedPorts: { "80/tcp": {}, "90/tcp": {} } },
    NetworkSettings: { Networks: ENGINE_NETWORKS, Ports: { "53/udp": [{ HostPort: "5300" }], "80/tcp": null } },
  };
  const { Networks, Ports } = containerToJson(engine, { container: DESK }, 51).NetworkSettings;
  t.deepEqual(Object.keys(Networks), ["app_default", "shop"]);
  t.like(Networks, {
    shop: { NetworkID: "idshop", IPAddress: "10.0.1.5", DNSNames: ["desk", "till", "0123456789ab", "counter"] },
  });
  t.deepEqual<object, object>(Ports, {
    "80/tcp": [{ HostIp: "0.0.0.0", HostPort: "8080" }],
    "90/tcp": null,
    "53/udp": [{ HostPort: "5300" }],
  });
  const stopped = containerToJson(
    { ...engine, State: { Running: false, Pid: 0 } },
    { container: { ...DESK, attached: [] } },
    51,
  );
  t.like(stopped.NetworkSettings.Networks, { shop: { NetworkID: "idshop", IPAddress: "" } });
  t.deepEqual<object, object>(stopped.NetworkSettings.Ports, {});
  const left = containerToJson(engine, { container: AttachedContainer.fromPartial({}) }, 51);
  t.deepEqual(
    [left.HostConfig.NetworkMode, ...Object.keys(left.NetworkSettings.Networks)],
    ["app_default", "app_default"],
  );
});

test("containers are selected by the networks and ports of both sides", (t) => {
  const shown = summaryToJson(LISTED, { container: DESK }, ["80/tcp", "90/tcp"]);
  t.deepEqual(
    shown.Ports.map(({ PublicPort = "", PrivatePort }) => `${PublicPort}:${PrivatePort}`),
    ["5300:53", "8080:80", ":90"],
  );
  const passes = (filter: string) => {
    const [key, value] = filter.split("=");
    return containerRule(new Filters(new Map([[key!, [value!]]])))(shown);
  };
  const fitting =
    "network=shop network=idsh network=app_default publish=8080 publish=5000-6000/udp expose=90 is-task=false";
  const others = "network=none network=sho publish=80 publish=5300 expose=8080 is-task=true";
  t.deepEqual(`${fitting} ${others}`.split(" ").filter(passes), fitting.split(" "));
  t.throws(() => passes("publish=http"), { message: /^invalid filter 'publish=http'/ });
});

test("statistics count the container's interfaces, and keep the engine's numbers exact", async (t) => {
  const dev = `Inter-|   Receive\n    lo: 1 1 0 0 0 0 0 0 1 1 0 0 0 0 0 0\n tunl0: 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0\n  eth1:9007199254740993  2 3 4 0 0 0 0  5 6 7 8 0 0 0 0\n`;
  t.deepEqual(interfaceCounters(dev), {
    eth1: {
      rx_bytes: 9007199254740993n,
      rx_packets: 2,
      rx_errors: 3,
      rx_dropped: 4,
      tx_bytes: 5,
      tx_packets: 6,
      tx_errors: 7,
      tx_dropped: 8,
    },
  });
  const samples =
    '{"read":"2026-03-10T12:00:00Z","limit":9223372036854771713,"networks":{"own0":{}}}\n{"read":"0001-01-01T00:00:00Z"}\n';
  const open = async () => Readable.from([samples.slice(0, 50), samples.slice(50)], { objectMode: false });
  t.is(await text(withNetworkStatistics(open, 0, async () => 0)), samples);
});

test("a name counts for more than the beginning of another network's id", (t) => {
  const all = [
    { Id: "db7f", Name: "shop" },
    { Id: "d1", Name: "db" },
    { Id: "e1", Name: "d1" },
  ];
  const found = (given: string) => networksNamed(all, given).networks.map(({ Name }) => Name);
  t.deepEqual(["db", "db7", "d1", "d", "x"].map(found), [["db"], ["shop"], ["db"], ["shop", "db"], []]);
});

test("networks are listed by Docker's filters", (t) => {
  for (const [filters, names] of [
    [{}, "shop shop_stock ingress"],
    [{ name: ["^shop$", "gres"] }, "shop ingress"],
    [{ name: ["(?i)S.*K", "("] }, "shop_stock"],
    [{ id: ["shop_"] }, "shop_stock"],
    [{ label: ["team", "empty="] }, "shop"],
    [{ label: ["team="] }, ""],
    [{ dangling: ["false"] }, ""],
    [{ type: ["builtin"] }, ""],
  ] as const) {
    t.is(namesOf(listRule(asking(filters), false)(NETWORKS)), names, JSON.stringify(filters));
  }
  for (const filters of [{ type: ["any"] }, { dangling: ["maybe"] }, { until: ["1h"] }]) {
    t.throws(() => listRule(asking(filters), false), { message: /^invalid/ });
  }
});

test("a prune spares the ingress network, and what its filters do not name", (t) => {
  for (const [filters, names] of [
    [{}, "shop shop_stock"],
    [{ label: ["team=a"] }, "shop"],
    [{ "label!": ["team=a"] }, "shop_stock"],
    [{ until: ["24h"] }, "shop_stock"],
    [{ until: ["2026-03-10T10+00:00"] }, "shop_stock"],
    [{ until: [String(NOW_MS / 1000)] }, "shop shop_stock"],
    [{ until: ["2026-03-01"] }, ""],
  ] as const) {
    t.is(namesOf(NETWORKS.filter(networkPruneRule(asking(filters), NOW_MS))), names, JSON.stringify(filters));
  }
  for (const until of ["soon", "", "2026-13-01"]) {
    t.throws(() => networkPruneRule(asking({ until: [until] }), NOW_MS), { message: /^failed to parse value as time/ });
  }
});
