/** Tests that a task which names its node in its hosts file goes only to agents that know the word. */
import test from "ava";
import { Node, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { FEATURES as MANAGER_FEATURES } from "../../../src/manager/features.js";
import { adviceForPlugin } from "../../../src/manager/scheduler/advice.js";
import { hasPlugins, neededPlugins } from "../../../src/manager/scheduler/plugins.js";
import { FEATURES, FEATURES_LABEL, LOAD_BALANCER_LABEL } from "../../../src/model/labels/node-labels.js";

test("host-gateway needs an agent of this release", (t) => {
  const node = (features: string): Node =>
    Node.fromPartial({
      description: { engine: { labels: { [LOAD_BALANCER_LABEL]: "ipvs", [FEATURES_LABEL]: features } } },
    });
  const runtime = { $case: "container", value: { image: "a", hosts: ["host-gateway gw"] } } as const;
  const needed = neededPlugins(Task.fromPartial({ spec: { runtime } }), MANAGER_FEATURES);
  t.true(hasPlugins(needed, node(FEATURES.join())));
  t.false(hasPlugins(needed, node("volume-pins")));
  t.is(
    adviceForPlugin(needed.at(-1)!, [node("volume-pins")]),
    "no node's tswarm version supports host-gateway; upgrade a node",
  );
});
