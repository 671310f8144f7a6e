/** `tsctl init` on a host whose new manager stops answering. */
import { readMembership } from "../../src/daemon/state/membership.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { withCluster } from "./with-cluster.js";

kernelTest(
  "an init that times out says that the cluster exists, and how to get the unlock key",
  { needs: ["vxlan", "native-speed"] },
  (t) =>
    withCluster(t, "si", { hosts: ["host1"], isFresh: true }, async (cluster) => {
      const { address } = cluster.host("host1");
      const init = cluster.outcomeMeanwhile(["init", "--autolock", "--advertise-addr", address]);
      // The node starts its agent between these two steps, which takes much longer than a poll.
      await cluster.until("the node is a member", () => readMembership(cluster.stateDir("host1")) !== undefined);
      t.true(cluster.pauseManager("host1"));
      const { status, stderr } = await init.finally(() => cluster.continueManager("host1"));
      t.is(status, 1);
      t.regex(stderr, /The swarm was created.*"tsctl join-token worker".*"tsctl unlock-key"/s);

      await cluster.until("the manager answers", () => cluster.outcome(["node", "ls"]).status === 0);
      t.regex(cluster.control(["join-token", "worker"]), /SWMTKN-1-/);
      t.regex(cluster.control(["unlock-key"]), /SWMKEY-1-/);
    }),
);
