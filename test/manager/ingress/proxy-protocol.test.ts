/** Tests that no manager or proxy of an earlier release ignores the senders of the PROXY protocol unnoticed. */
import test from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkAgainstCluster } from "../../../src/manager/features/ingress/settings-checks.js";
import { FEATURES as CAPABILITIES, FEATURES_LABEL } from "../../../src/model/labels/node-labels.js";
import { enabled, proxyWorld, putSettings } from "./proxy-world.js";

const labels = { [FEATURES_LABEL]: CAPABILITIES.filter((name) => name !== "proxy-protocol").join() };
const OLDER = Node.fromPartial({ id: "m2", description: { hostname: "m2", engine: { labels } } });
const SETTINGS = enabled({ proxyProtocol: { senders: ["192.0.2.1"] } });

test("the senders are refused while an older manager could lead", async (t) => {
  const { store } = await proxyWorld();
  await store.update((tx) => tx.create("node", { ...OLDER, role: NodeRole.MANAGER }));
  t.throws(() => store.view((read) => checkAgainstCluster(read, SETTINGS, "n1")), {
    message: /^the PROXY protocol needs .* upgrade m2 first$/,
  });
});

