/** Tests when the managers refuse a list of addresses. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkPromotion } from "../../../src/manager/docker-guards/feature-use.js";
import { FEATURES } from "../../../src/manager/features.js";
import { refusedAs } from "../control/refused-as.js";
import { TestCluster } from "../test-cluster.js";
import { database, FROM, inContainer, LONG, report, storeUnchecked, TO, WITHOUT_NFTABLES } from "./bed.js";

const { FAILED_PRECONDITION, INVALID_ARGUMENT } = status;

test("a list that is wrong, or would not hold, is refused", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  await cluster.createNetwork("lan", { driverConfig: { name: "macvlan" } });
  const owner = database({}, [], inContainer({}));
  await cluster.createService({ ...owner, annotations: { ...owner.annotations!, name: "vpn" } });
  for (const [spec, text] of [
    [database({ [FROM]: "" }), /^label tswarm.allow-from: the list is empty/],
    [database({ [TO]: "example" }), /^label tswarm.allow-to: "example" is not a full host name/],
    [database({ [FROM]: "example.com" }), /^label tswarm.allow-from: "example.com" is a name/],
    [database({ [FROM]: "10.0.0.1:5433" }), /"10.0.0.1:5433" names no published port/],
    [database({ [FROM]: "10.0.0.1:5432/udp" }), /names no published port/],
    [database({ [FROM]: "10.0.0.1:5432" }, [0]), /names no published port/],
    [database({ [FROM]: "none,10.0.0.1" }), /"none" has no effect, because/],
    [database({ [FROM]: "10.0.0.1,none:5432" }), /"none:5432" has no effect, because/],
    [database({ [TO]: "none,public:443" }), /"none" cannot be combined with other entries/],
    [database({ [FROM]: LONG, [TO]: LONG }), /may have 256 KiB together/],
    [database({ "tswarm.allow_from": "none" }), /is unknown; did you mean tswarm.allow-from/],
    [database({ "tswarm.allowed-destinations": "none" }), /is unknown; use tswarm.allow-from, tswarm.allow-to/],
    [database({ "tswarm.node-addresses": "" }), /only tswarm sets this label/],
    [database({ "tswarm.proxy-ports": "22/tcp" }), /only tswarm sets this label/],
    [database({}, [], inContainer({ [TO]: "none" })), /has no effect on a container/],
    [database({ [TO]: "none" }, [], inContainer({}, "host")), /cannot be enforced on network host/],
    [database({ [FROM]: "none" }, [80], inContainer({}, "bridge")), /cannot be enforced on network bridge/],
    [database({ [TO]: "none" }, [], inContainer({}, "lan")), /cannot be enforced on network lan/],
    [
      database({ [TO]: "none" }, [], inContainer({ "tswarm.network-of": "vpn" })),
      /uses the network of vpn; set the label on that service instead/,
    ],
  ] as const) {
    await refusedAs(t, cluster.createService(spec), INVALID_ARGUMENT, text);
  }
  const labels = { [FROM]: "none,10.0.0.1:5432" };
  const { id } = await cluster.createService(database(labels, [5432, 5433]));
  await refusedAs(
    t,
    cluster.updateService(id, () => database(labels, [5433])),
    INVALID_ARGUMENT,
    /names no published port/,
  );
});

test("a stored mistake does not keep the service from changing", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const onHost = (labels: Record<string, string>, replicas = 1) =>
    database(labels, [], inContainer({}, "host"), replicas);
  const { id } = await cluster.createService(onHost({}));
  const labels = { [FROM]: "10.0.0.1:81", [TO]: "nonsense" };
  await storeUnchecked(cluster, id, labels);
  await t.notThrowsAsync(cluster.updateService(id, () => onHost(labels, 2)));
  await refusedAs(
    t,
    cluster.updateService(id, () => onHost({ ...labels, [TO]: "none" })),
    INVALID_ARGUMENT,
    /on network host/,
  );
});

test("a first list is refused while a task runs on a node that cannot enforce it", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  await report(cluster, 1, WITHOUT_NFTABLES);
  const { id } = await cluster.createService(database({}));
  await cluster.untilRunning(id, 1);
  const restrict = () => cluster.updateService(id, () => database({ [TO]: "none" }));
  await refusedAs(t, restrict(), FAILED_PRECONDITION, /node host1 runs a task of the service/);
  await cluster.updateService(id, () => database({}, [5432], {}, 0));
  await restrict();
  const advice = "the label tswarm.allow-to needs a node with tswarm and nf_tables";
  await cluster.until("the task waits", () => cluster.tasks(id).some((task) => task.status!.err.includes(advice)));
});

test("a list excludes Docker's managers, but not one without nf_tables", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const { store } = cluster.manager;
  const manager = (labels?: Record<string, string>) =>
    Node.fromPartial({
      id: "other",
      description: { hostname: "other", engine: labels ? { labels } : { engineVersion: "28.5.2" } },
      spec: { desiredRole: NodeRole.MANAGER },
    });
  await store.update((tx) => tx.create("node", manager()));
  const create = () => cluster.createService(database({ [FROM]: "none" }, [5432], inContainer({})));
  await refusedAs(t, create(), FAILED_PRECONDITION, /on other first$/);
  await store.update((tx) => tx.update("node", { ...manager(WITHOUT_NFTABLES), meta: tx.get("node", "other")!.meta }));
  await create();
  t.throws(() => store.view((read) => checkPromotion(read, manager(), FEATURES)), {
    message: /service db uses the label tswarm.allow-from/,
  });
});
