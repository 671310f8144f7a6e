import test from "ava";
import { hostRules } from "../../../src/agent/network/rules/host-rules.js";
import { ingressRules } from "../../../src/agent/network/rules/ingress-rules.js";
import { keepsClientAddress, RETURN_NODES_MAX, returnRoutes } from "../../../src/agent/network/rules/mesh-return.js";
import { sandboxRules } from "../../../src/agent/network/rules/sandbox-rules.js";
import { EndpointKind } from "../../../src/api/generated/tswarm/v1/link.js";
import { endpoint } from "./rows.js";

const gateway = (host: number) =>
  endpoint({
    id: `node${host}/ingress`,
    kind: EndpointKind.ENDPOINT_INGRESS_GATEWAY,
    address: `10.0.0.${host}`,
    mac: `02:42:0a:00:00:0${host}`,
  });

const published = { protocol: "tcp", targetPort: 80, publishedPort: 8080 } as const;

test("a sandbox without published ports has the resolver's rules and no others", (t) => {
  const rules = sandboxRules({ ingressPorts: [], hostPorts: [], gateways: [gateway(2)] });
  t.deepEqual(
    rules.map((rule) => rule.key),
    ["dns/udp", "dns/tcp"],
  );
});

test("a published task translates its port, marks the return path, and rejects other ports on the ingress network", (t) => {
  const rules = sandboxRules({
    ingress: { interfaceName: "eth0", address: "10.0.0.7", subnet: "10.0.0.0/24" },
    gateway: { interfaceName: "eth1", address: "172.18.0.5", subnet: "172.18.0.0/16" },
    ingressPorts: [published],
    hostPorts: [],
    gateways: [gateway(2), gateway(3)],
  });
  t.deepEqual(
    rules.slice(2).map((rule) => [rule.key, rule.action.kind]),
    [
      ["port/tcp/8080", "redirect"],
      ["return/zone", "zone"],
      ["return/noted", "skip"],
      ["return/note", "connection-mark-by-mac"],
      ["return/restore", "restore-mark"],
      ["ingress/established", "accept"],
      ["ingress/allow/tcp", "accept"],
      ["ingress/refuse/tcp", "reject"],
      ["ingress/refuse/udp", "reject"],
      ["ingress/answers-only", "reject"],
      ["egress/source", "snat"],
    ],
  );
  const allow = rules.find((rule) => rule.key === "ingress/allow/tcp");
  t.deepEqual(allow?.match.destinationPorts, [80], "after translation the packet has the target port");
});

test("datagrams for a host port go to the ingress address, unless they come from the node itself", (t) => {
  const rules = sandboxRules({
    ingress: { interfaceName: "eth0", address: "10.0.0.7", subnet: "10.0.0.0/24" },
    gateway: { interfaceName: "eth1", address: "172.18.0.5", subnet: "172.18.0.0/16" },
    ingressPorts: [published],
    hostPorts: [53, 5353].map((publishedPort) => ({ protocol: "udp", targetPort: 53, publishedPort })),
    gateways: [],
  });
  t.deepEqual(
    rules
      .filter(({ key }) => key.startsWith("host-port/"))
      .map(({ match, action }) => [match.notSource, match.destinationPorts, action]),
    [["172.18.0.0/16", [53], { kind: "dnat", address: "10.0.0.7" }]],
  );
});

test("marks of return routes and of the rules that set them are the same", (t) => {
  const gateways = [gateway(2), gateway(3)];
  const routes = returnRoutes(gateways, "10.0.0.0/24", "eth0");
  const rules = sandboxRules({
    ingress: { interfaceName: "eth0", address: "10.0.0.7", subnet: "10.0.0.0/24" },
    ingressPorts: [published],
    hostPorts: [],
    gateways,
  });
  const marks = rules.flatMap((rule) =>
    rule.action.kind === "connection-mark-by-mac" ? Object.values(rule.action.marks) : [],
  );
  t.deepEqual(
    routes.map((route) => route.mark),
    marks,
  );
  t.is(new Set(marks).size, 2);
});

test("beyond the limit of nodes the ingress sandbox rewrites the source", (t) => {
  const many = Array.from({ length: RETURN_NODES_MAX + 1 }, (_, index) =>
    endpoint({ id: `n${index}/i`, address: "10.0.0.2" }),
  );
  t.false(keepsClientAddress(many));
  t.true(keepsClientAddress(many.slice(1)));
  const base = {
    overlayInterface: "eth0",
    overlayAddress: "10.0.0.2",
    gatewayInterface: "eth1",
    gatewaySubnet: "172.18.0.0/16",
  };
  t.deepEqual(ingressRules({ ...base, keepClientAddress: true })[0]?.match.source, "172.18.0.0/16");
  t.deepEqual(ingressRules({ ...base, keepClientAddress: false })[0]?.match.notSource, "10.0.0.2/32");
});

test("the host forwards published ports to the ingress sandbox, drops 127/8 from the bridge, and blocks the rest", (t) => {
  const rules = hostRules({
    bridge: "tswarm0",
    vxlanPort: 4789,
    bridgeSubnet: "172.18.0.0/16",
    ingressAddress: "172.18.0.2",
    meshPorts: [
      { protocol: "tcp", port: 8080 },
      { protocol: "udp", port: 53 },
      { protocol: "tcp", port: 443 },
    ],
    hostPorts: [{ ...published, publishedPort: 9090, address: "172.18.0.5" }],
  });
  t.deepEqual(
    rules.map((rule) => rule.key),
    [
      "forward/assured",
      "input/others",
      "tunnel/untracked/prerouting",
      "tunnel/untracked/output",
      "bridge/loopback",
      "relay/unpublished",
      ...Array.from({ length: 16 }, (_, index) => `relay/source/${240 + index}`),
      "bridge/mss/in",
      "bridge/mss/out",
      "forward/answers",
      "host-port/in/tcp/9090",
      "host-port/local/tcp/9090",
      "host-port/forward/tcp/9090",
      "mesh/in/tcp",
      "mesh/local/tcp",
      "mesh/forward/tcp",
      "mesh/in/udp",
      "mesh/local/udp",
      "mesh/forward/udp",
      ...["vxlan/input", "vxlan/forward", "own/1", "own/2", "own/3", "established"].map((name) => `node-ports/${name}`),
      "forward/out",
      "forward/closed",
      "bridge/local-clients",
      "bridge/hairpin",
      "bridge/egress",
    ],
  );
  t.deepEqual(rules.find((rule) => rule.key === "mesh/in/tcp")?.match.destinationPorts, [443, 8080]);
});

test("a node without an ingress sandbox forwards no mesh port", (t) => {
  const rules = hostRules({
    bridge: "tswarm0",
    vxlanPort: 4789,
    bridgeSubnet: "172.18.0.0/16",
    meshPorts: [{ protocol: "tcp", port: 8080 }],
    hostPorts: [],
  });
  t.false(rules.some((rule) => rule.key.startsWith("mesh/")));
});
