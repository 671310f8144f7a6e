/** Tests which client certificates a manager issues, and what they cannot watch. */
import { once } from "node:events";
import { status } from "@grpc/grpc-js";
import test from "ava";
import { WatchActionKind, WatchRequest, WatchService } from "../../../src/api/generated/docker/swarmkit/v1/watch.js";
import { ClientCertificatesService } from "../../../src/api/generated/tswarm/v1/client.js";
import { clientCertificates } from "../../../src/model/labels/client-labels.js";
import { makeCsr } from "../../../src/security/pki/csr.js";
import { connectAs } from "../client-identity.js";
import { refusedAs } from "../control/refused-as.js";
import { TestCluster } from "../test-cluster.js";

const { issue, issueLimited } = ClientCertificatesService;
const REQUEST = { name: "ci", csr: Buffer.from(makeCsr().csrPem), readOnly: false, expiry: { seconds: 60, nanos: 0 } };

const recorded = ({ manager }: TestCluster) =>
  clientCertificates(manager.store.view((read) => read.all("cluster"))[0]!.spec?.annotations?.labels);

test("a request with an unclear limit, name or lifetime gets no certificate", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  for (const [change, text] of [
    [{ stack: "" }, /either/],
    [{ services: ["web"] }, /either/],
    [{ stack: "shop,bank" }, /shop,bank/],
    [{ stack: "", services: ["web", "a b"] }, /a b/],
    [{ stack: "", services: Array.from({ length: 33 }, (_, at) => `web${at}`) }, /32/],
    [{ name: "c i" }, /c i/],
    [{ expiry: { seconds: 59, nanos: 0 } }, /minute/],
  ] as [object, RegExp][]) {
    const call = cluster.call(issueLimited, { ...REQUEST, stack: "shop", services: [], ...change });
    await refusedAs(t, call, status.INVALID_ARGUMENT, text, JSON.stringify(change));
  }
  t.deepEqual(recorded(cluster), []);
});

test("a name gets no second certificate until the first has expired", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  await cluster.call(issue, { ...REQUEST, readOnly: true });
  const before = recorded(cluster);
  await refusedAs(t, cluster.call(issue, REQUEST), status.ALREADY_EXISTS, /--revoke/);
  t.deepEqual(recorded(cluster), before);
  await cluster.pass(61_000);
  await cluster.call(issue, REQUEST);
  const [next, ...others] = recorded(cluster);
  t.deepEqual([next?.name, next?.isReadOnly, others], ["ci", false, []]);
  t.not(next?.id, before[0]!.id);
});

test("no client certificate is recorded while the managers lack the root key", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  await cluster.manager.store.update((tx) => {
    const stored = tx.all("cluster")[0]!;
    tx.update("cluster", { ...stored, rootCa: { ...stored.rootCa!, caKey: Buffer.alloc(0) } });
  });
  await refusedAs(t, cluster.call(issue, REQUEST), status.FAILED_PRECONDITION, /external CA/);
  t.deepEqual(recorded(cluster), []);
});

test("no client certificate can watch the cluster object, which holds the join tokens", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { path, requestSerialize, responseDeserialize } = WatchService.watch;
  for (const kind of ["client", "reader", "limited"] as const) {
    const client = await connectAs(t, cluster, kind);
    const watch = async (...kinds: readonly string[]) => {
      const entries = kinds.map((one) => ({ kind: one, action: WatchActionKind.WATCH_ACTION_UPDATE }));
      const request = WatchRequest.fromPartial({ entries });
      const call = client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request);
      await once(
        call.on("error", () => {}),
        "data",
      );
      call.cancel();
    };
    if (kind !== "limited") await watch("service");
    await t.throwsAsync(watch("service", "cluster"), { code: status.PERMISSION_DENIED }, kind);
  }
});
