import { randomBytes } from "node:crypto";
import test from "ava";
import { Cluster, Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { rotationRefusal } from "../../../src/manager/keymanager/docker-pace.js";
import { withAllKeys, withRotatedKeys } from "../../../src/manager/keymanager/key-ring.js";

const ROTATED_MS = 1_800_000_000_000;
const CLUSTER = withRotatedKeys(
  withAllKeys(Cluster.fromPartial({ id: "c" }), randomBytes, ROTATED_MS - 3_600_000),
  randomBytes,
  ROTATED_MS,
);

const node = (engineVersion: string, state: NodeState) =>
  Node.fromPartial({ id: "n", description: { hostname: "h1", engine: { engineVersion } }, status: { state } });

for (const [title, nodes, afterMs, expected] of [
  ["tswarm's nodes only, even if one is down", [node("0.2.0", NodeState.DOWN)], 0, undefined],
  ["a Docker node, soon after the last", [node("28.5.2", NodeState.READY)], 15_000, /try again in 45 s$/],
  ["a Docker node, a minute after the last", [node("28.5.2", NodeState.READY)], 60_000, undefined],
  ["a Docker node that is down", [node("28.5.2", NodeState.DOWN)], 600_000, /not ready \(h1\); start or remove/],
] as const) {
  test(`a rotation with ${title} is ${expected ? "refused" : "allowed"}`, (t) => {
    const refusal = rotationRefusal(CLUSTER, nodes, ROTATED_MS + afterMs);
    if (expected) t.regex(refusal ?? "", expected);
    else t.is(refusal, undefined);
  });
}
