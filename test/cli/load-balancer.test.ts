/** Tests what tsctl says about nodes after the cluster has chosen a load balancer. */
import test from "ava";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { assessSwitch, loadBalancerText } from "../../src/cli/cluster/load-balancer.js";
import { IPVS_AGENT, NFTABLES_AGENT } from "../load-balancer-labels.js";

const HEARD = { "tswarm.load-balancer.cluster": "ipvs" };
const LACKING = { ...NFTABLES_AGENT, ...HEARD, "tswarm.load-balancer.problem": "no IPVS" };

function node(hostname: string, labels: Readonly<Record<string, string>>, state = NodeState.READY): Node {
  return Node.fromPartial({ description: { hostname, engine: { labels } }, status: { state } });
}

for (const [title, one, choice, expected] of [
  ["has changed", node("h", { ...IPVS_AGENT, ...HEARD }), "ipvs", {}],
  ["has not heard of the choice", node("h", NFTABLES_AGENT), "ipvs", { pending: [["h", "no answer yet"]] }],
  ["has not heard of auto", node("h", { ...IPVS_AGENT, ...HEARD }), "auto", { pending: [["h", "no answer yet"]] }],
  ["has heard of auto", node("h", IPVS_AGENT), "auto", {}],
  ["lacks the driver", node("h", LACKING), "ipvs", { differing: [["h", "nftables: no IPVS"]] }],
  ["is down", node("h", NFTABLES_AGENT, NodeState.DOWN), "ipvs", { absent: [["h", "down"]] }],
  ["has never registered", Node.fromPartial({ id: "n" }), "ipvs", {}],
] as const) {
  test(`the change of the load balancer on a node that ${title}`, (t) => {
    t.deepEqual(assessSwitch([one], choice), { pending: [], absent: [], differing: [], ...expected });
  });
}

test("nodes that do not use the cluster's load balancer are named, at most five for each reason", (t) => {
  const nodes = [..."gfedcba"].map((name) => node(name, LACKING));
  t.is(loadBalancerText(nodes, "nftables"), "nftables");
  t.is(
    loadBalancerText([...nodes, node("z", NFTABLES_AGENT, NodeState.DOWN)], "ipvs"),
    "ipvs, but not on z (down), a, b, c, d, e and 2 more (nftables: no IPVS)",
  );
});
