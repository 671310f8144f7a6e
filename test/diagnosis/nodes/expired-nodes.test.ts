import test from "ava";
import { NodeRole, NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { makeRootCa } from "../../../src/security/pki/root-ca.js";
import { Authority, CLUSTER } from "../../security/authority.js";
import { NOW_MS, node } from "../sample-cluster.js";

const DAY_MS = 86_400_000;
const authority = new Authority(CLUSTER, makeRootCa(NOW_MS - 200 * DAY_MS));

for (const [title, state, leftDays, engineVersion, cause] of [
  ["a valid certificate", NodeState.DOWN, 1, "0.4.0", /agent has stopped; if the host is off, start it first$/],
  ["an expired certificate", NodeState.DOWN, -1, "0.4.0", /expired at \S+ .*--cert-grace-period.*"tsctl leave/],
  ["an expired certificate, after a restart", NodeState.UNKNOWN, -1, "0.4.0", /not connected to a manager.*expired at/],
  ["an expired certificate and Docker", NodeState.DOWN, -1, "28.0.0", /Docker cannot renew it; run "docker swarm/],
] as const) {
  test(`the cause of an absent node with ${title}`, (t) => {
    const validity = { fromMs: NOW_MS - 100 * DAY_MS, untilMs: NOW_MS + leftDays * DAY_MS };
    const certificate = Buffer.from(authority.certificate("h2", NodeRole.WORKER, validity).certificatePem);
    const fields = { status: { state }, certificate: { certificate }, description: { engine: { engineVersion } } };
    t.regex(findProblems(snapshotOf({ nodes: [node("h1"), node("h2", fields)] }), NOW_MS)[0]!.cause, cause);
  });
}
