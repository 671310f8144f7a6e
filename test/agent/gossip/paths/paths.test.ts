import test from "ava";
import type { Endpoint } from "../../../../src/agent/cluster-view.js";
import { findPaths, type PathSources } from "../../../../src/agent/gossip/paths/paths.js";
import { EndpointKind, EndpointState, PathKind } from "../../../../src/api/generated/tswarm/v1/link.js";
import { endpoint } from "../../network/rows.js";

const NETWORKS: PathSources["networks"] = new Map([
  ["in", { ingress: true }],
  ["plain", { ingress: false }],
  ["esp", { ingress: false, encryption: "ipsec" }],
  ["wg", { ingress: false, encryption: "wireguard" }],
]);

/** Builds a row from "OWNER/NETWORK@NODE". Its address is its id. */
function row(text: string, state = EndpointState.ENDPOINT_ACTIVE): Endpoint {
  const [owner, networkId, nodeId] = text.split(/[/@]/) as [string, string, string];
  const id = `${owner}/${networkId}`;
  if (owner !== nodeId) return endpoint({ id, networkId, nodeId, address: id, state });
  const gateway = { kind: EndpointKind.ENDPOINT_INGRESS_GATEWAY, state: EndpointState.ENDPOINT_CONNECTED };
  return endpoint({ id, networkId, nodeId, address: id, ...gateway });
}

const on = (id: string, networkId: string, taskId?: string) => ({
  id,
  attachments: [{ networkId, addressPrefix: "", ...(taskId && { taskId }) }],
});

const CASES: readonly (readonly [string, readonly Endpoint[], PathSources["tasks"], readonly string[]])[] = [
  ["a node alone probes nobody", [row("me/in@me"), row("a/plain@me")], [on("a", "plain")], []],
  [
    "the ingress sandboxes come first, and tasks on ingress are not probed",
    [row("a/plain@me"), row("x/plain@b"), row("x/in@b"), row("me/in@me"), row("b/in@b")],
    [on("a", "plain")],
    ["b VXLAN: ingress → b/in, a → x/plain"],
  ],
  [
    "each kind of encryption is a path of its own",
    [row("a/esp@me"), row("c/wg@me"), row("x/esp@b"), row("y/wg@b"), row("z/wg@c")],
    [on("a", "esp"), on("c", "wg")],
    ["b IPSEC: a → x/esp", "b WIREGUARD: c → y/wg", "c WIREGUARD: c → z/wg"],
  ],
  [
    "a draining task is probed, a starting one is not",
    [
      row("a/esp@me"),
      row("x/esp@b", EndpointState.ENDPOINT_DRAINING),
      row("y/esp@c", EndpointState.ENDPOINT_CONNECTED),
    ],
    [on("a", "esp")],
    ["b IPSEC: a → x/esp"],
  ],
  ["a sandbox whose row is withdrawn sends nothing", [row("x/plain@b"), row("b/in@b")], [on("a", "plain")], []],
  [
    "a standalone container sends from its own sandbox",
    [row("held/plain@me"), row("x/plain@b")],
    [on("container", "plain", "held")],
    ["b VXLAN: container → x/plain"],
  ],
];

for (const [title, rows, tasks, expected] of CASES) {
  test(title, (t) => {
    const endpoints = new Map(rows.map((one) => [one.id, one]));
    const found = findPaths({ nodeId: "me", endpoints, networks: NETWORKS, tasks }).map(({ nodeId, kind, targets }) => {
      const routes = targets.map(({ address, sandboxIds }) => `${sandboxIds.join("+")} → ${address}`);
      return `${nodeId} ${PathKind[kind]!.replace("PATH_", "")}: ${routes.join(", ")}`;
    });
    t.deepEqual(found, expected);
  });
}
