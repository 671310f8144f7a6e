/** Tests how long a deployment pauses. */
import test from "ava";
import { Deployment_State } from "../../../src/api/generated/tswarm/v1/deployments.js";
import { openConnection } from "../../../src/client/open-connection.js";
import { pauseAfter } from "../../../src/operations/poll.js";
import { deployInClient } from "../../../src/rollout/deploy-in-client.js";
import { deploymentOfFiles } from "../../../src/rollout/plan/deployment-plan.js";
import { taskOf } from "../../cli/fixtures.js";
import { Peer } from "../../cli/peer.js";
import { EMPTY, plan, shop } from "./shop.js";

test("a deployment does not pause for the time that its writes took", async (t) => {
  const peer = await Peer.start();
  const connection = openConnection({ kind: "unix", path: peer.socket }, { timeoutMs: 60_000 });
  t.teardown(() => {
    connection.close();
    peer.stop();
  });
  peer.tasks = () => peer.services.map((service) => taskOf(service, 1));
  let nowMs = 0;
  const watcher = {
    now: () => nowMs,
    signal: AbortSignal.timeout(60_000),
    // Each write takes an hour by this clock.
    did() {
      nowMs += 3_600_000;
    },
    progress() {},
    warn() {},
    tell() {},
    async failed() {},
  };
  const files = plan(shop("services: { web: { image: nginx } }"), EMPTY);
  const { state } = await deployInClient(connection, deploymentOfFiles(files, EMPTY, [], {}), watcher);
  t.is(state, Deployment_State.SUCCEEDED);
});

test("a poll pauses briefly, and keeps a slow manager busy for half of the time at most", (t) => {
  t.deepEqual([1, 20, 150, 3000].map(pauseAfter), [50, 80, 200, 3000]);
});
