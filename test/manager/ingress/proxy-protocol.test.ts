/** Tests that none of Docker's managers can come to ignore the senders of the PROXY protocol. */
import test from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkAgainstCluster } from "../../../src/manager/features/ingress/settings-checks.js";
import { enabled, proxyWorld } from "./proxy-world.js";

const DOCKER = Node.fromPartial({ id: "m2", description: { hostname: "m2", engine: { engineVersion: "28.5.2" } } });
const SETTINGS = enabled({ proxyProtocol: { senders: ["192.0.2.1"] } });

test("the senders are refused while a Docker manager could lead", async (t) => {
  const { store } = await proxyWorld();
  await store.update((tx) => tx.create("node", { ...DOCKER, role: NodeRole.MANAGER }));
  t.throws(() => store.view((read) => checkAgainstCluster(read, SETTINGS, "n1")), {
    message: /^the PROXY protocol needs .* on m2 first$/,
  });
});
