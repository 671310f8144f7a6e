/** Tests the cluster's default encryption: what new networks get, and when the setting is refused. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkPromotion } from "../../../src/manager/docker-guards/feature-use.js";
import { FEATURES } from "../../../src/manager/features.js";
import { networkLimits } from "../../../src/model/docker/docker-limits.js";
import { DEFAULT_ENCRYPTION_LABEL } from "../../../src/model/encryption/default-encryption.js";
import { encryptionOf } from "../../../src/model/encryption/network-encryption.js";
import { TestCluster } from "../test-cluster.js";
import { refusedAs } from "./refused-as.js";

const { FAILED_PRECONDITION, INVALID_ARGUMENT } = status;

async function choose(cluster: TestCluster, setting: string | undefined): Promise<unknown> {
  const labels: Readonly<Record<string, string>> = setting === undefined ? {} : { [DEFAULT_ENCRYPTION_LABEL]: setting };
  const { id, meta, spec } = (await cluster.call(ControlService.listClusters, { filters: undefined })).clusters[0]!;
  return cluster.call(ControlService.updateCluster, {
    clusterId: id,
    clusterVersion: meta?.version,
    spec: { ...spec!, annotations: { ...spec!.annotations!, labels } },
    rotation: undefined,
  });
}

const CASES: readonly (readonly [setting: string, options: Record<string, string> | undefined, expected?: string])[] = [
  ["ipsec", undefined, "ipsec"],
  ["ipsec", { encryption: "wireguard" }, "wireguard"],
  ["ipsec", { encryption: "none" }],
  ["wireguard", {}, "wireguard"],
  ["wireguard", { encrypted: "" }, "wireguard"],
  ["wireguard", { encryption: "ipsec" }, "ipsec"],
  ["wireguard", { encrypted: "false" }],
  ["none", {}],
  ["none", { encrypted: "" }, "ipsec"],
];

test("a new network gets the cluster's encryption, unless it names a kind or declines", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  for (const [at, [setting, options, expected]] of CASES.entries()) {
    await choose(cluster, setting);
    const { id } = await cluster.createNetwork(`net${at}`, options && { driverConfig: { options } });
    await cluster.manager.idle();
    const stored = cluster.manager.store.view((read) => read.get("network", id))!;
    t.is<unknown, unknown>(encryptionOf(stored.driverState?.options), expected, JSON.stringify([setting, options]));
    if (!options) t.deepEqual(networkLimits(stored), [], "Docker's nodes encrypt it too");
  }
  await choose(cluster, "ipsec");
  const wrong = cluster.createNetwork("wrong", { driverConfig: { options: { encrypted: "maybe" } } });
  await refusedAs(t, wrong, INVALID_ARGUMENT, /"maybe" is neither true nor false/);
});

test("an update of the cluster that omits the setting keeps it", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  for (const setting of ["wireguard", "none"]) {
    await choose(cluster, setting);
    await choose(cluster, undefined);
    const { spec } = cluster.manager.store.view((read) => read.all("cluster"))[0]!;
    t.is(spec!.annotations!.labels[DEFAULT_ENCRYPTION_LABEL], setting);
  }
});

test("the setting is refused when it is unknown, and is kept from managers that would ignore it", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { store } = cluster.manager;
  await refusedAs(t, choose(cluster, "on"), INVALID_ARGUMENT, /"on" is not ipsec, wireguard or none$/);
  await refusedAs(t, choose(cluster, "pending"), INVALID_ARGUMENT, /only for the setup of a new cluster$/);
  await choose(cluster, "ipsec");
  const docker = Node.fromPartial({ id: "h3", description: { hostname: "h3", engine: { engineVersion: "28.5.2" } } });
  t.throws(() => store.view((read) => checkPromotion(read, docker, FEATURES)), { message: /encrypted by default/ });
  await store.update((tx) => tx.create("node", { ...docker, role: NodeRole.MANAGER }));
  await refusedAs(t, choose(cluster, "wireguard"), FAILED_PRECONDITION, /default encryption of networks .*h3/);
  await choose(cluster, "none");
});
