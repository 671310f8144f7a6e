/** A leader that dies right after another manager has joined. */
import test from "ava";
import { withCluster } from "../../cluster/with-cluster.js";

test("join returns once the manager votes, which then notices that its leader is gone", async (t) => {
  await withCluster(t, "fj", { hosts: ["host1", "host2"], isFresh: true }, async (cluster) => {
    cluster.control(["init", "--advertise-addr", cluster.host("host1").address]);
    const token = cluster.control(["join-token", "--quiet", "manager"]).trim();
    const joined = cluster.outcome(["join", "--token", token, cluster.remoteAddress("host1")], "host2");
    await cluster.powerOff("host1");
    t.like(joined, { status: 0, stdout: "This node joined a swarm as a manager.\n" });
    t.notRegex(joined.stderr, /does not vote/);
    t.notRegex(cluster.control(["debug", "raft", "--no-resolve"], "host2"), /learner/);
    const raft = () => cluster.control(["debug", "raft", "--no-resolve"], "host2");
    await cluster.until("host2 has lost the quorum", () => /Quorum:?\s+lost/.test(raft()));
    const listed = cluster.outcome(["node", "ls"], "host2");
    t.log(listed);
    t.notRegex(listed.stdout, /Leader/);
    t.regex(listed.stderr, /leader/);
  });
});
