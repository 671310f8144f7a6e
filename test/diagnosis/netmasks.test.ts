/** Tests that `tsctl why` names the netmasks that an earlier version has stored in the lists of the HTTPS proxy. */
import test from "ava";
import { IngressStatus } from "../../src/api/generated/tswarm/v1/ingress.js";
import { objectLabelProblems } from "../../src/diagnosis/cluster/label-problems.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";

test("a netmask in a policy or among the trusted proxies is a problem", (t) => {
  const ingress = IngressStatus.fromPartial({
    settings: { trustedProxies: ["10.2.0.0", "255.255.255.0"], proxyProtocol: { senders: ["10.3.0.1", "10.3.0.2"] } },
    policies: [{ policy: { name: "office", settings: { allow: "10.1.0.0,255.255.0.0", listen: "10.8.0.0/24" } } }],
  });
  t.deepEqual(
    objectLabelProblems(snapshotOf({ ingress })).map(({ cause, command }) => [cause?.replace(/ is .*;/, ""), command]),
    [
      ["policy office: allow: 10.1.0.0 write 10.1.0.0/16", "tsctl ingress policy ls"],
      ["trusted proxies: 10.2.0.0 write 10.2.0.0/24", "tsctl ingress inspect"],
    ],
  );
});
