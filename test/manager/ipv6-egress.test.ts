/** Tests which tasks the managers give a way out by IPv6, and when they refuse the settings. */

import { status } from "@grpc/grpc-js";
import test from "ava";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ClusterSpec, NetworkSpec, ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { serviceLimits, whyNotOnDocker } from "../../src/model/docker/docker-limits.js";
import {
  CONTAINER_EGRESS_LABEL,
  IPV6_EGRESS_LABEL,
  ipv6EgressOf,
  withEgressDecision,
  withEgressMark,
} from "../../src/model/network/ipv6-egress.js";
import { networkDrift } from "../../src/rollout/plan/network-drift.js";
import { refusedAs } from "./control/refused-as.js";
import { processService, TestCluster } from "./test-cluster.js";

const OLD_SIX = NetworkSpec.fromPartial({ annotations: { name: "six" }, ipv6Enabled: true });
const NEW_SIX = withEgressMark(OLD_SIX, undefined);
const FOUR = withEgressMark({ ...OLD_SIX, ipv6Enabled: false }, undefined);
const INTERNAL = withEgressMark({ ...OLD_SIX, internal: true }, undefined);
const asking = (value: string) => ({ labels: { [CONTAINER_EGRESS_LABEL]: value } });
const DISABLING = { sysctls: { "net.ipv6.conf.all.disable_ipv6": "1" } };

function mail(container: object): ServiceSpec {
  const runtime = { $case: "container", value: { image: "mail", ...container } } as const;
  return ServiceSpec.fromPartial({
    annotations: { name: "mail" },
    mode: { $case: "replicated", value: { replicas: 0 } },
    task: { runtime },
  });
}

async function setEgress(cluster: TestCluster, value: string | undefined): Promise<void> {
  const { id, meta, spec } = cluster.manager.store.view((read) => read.all("cluster")[0]!);
  const labels: Record<string, string> = value === undefined ? {} : { [IPV6_EGRESS_LABEL]: value };
  const changed = { ...spec!, annotations: { ...spec!.annotations!, labels } };
  await cluster.call(ControlService.updateCluster, {
    clusterId: id,
    clusterVersion: meta!.version,
    spec: changed,
    rotation: undefined,
  });
}

for (const [title, setting, networks, container, wanted] of [
  ["an existing network", undefined, [OLD_SIX], {}, undefined],
  ["a new network of an upgraded cluster", undefined, [OLD_SIX, NEW_SIX], {}, "all-hosts"],
  ["a new network without IPv6 there", undefined, [FOUR], {}, undefined],
  ["a new internal network there", undefined, [INTERNAL, FOUR], {}, undefined],
  ["an existing network with the setting", "true", [OLD_SIX], {}, "all-hosts"],
  ["no network with the setting", "true", [], {}, "hosts-without-ipv4"],
  ["an internal network with the setting", "true", [INTERNAL, FOUR], {}, "hosts-without-ipv4"],
  ["a new network against the setting", "false", [NEW_SIX], {}, undefined],
  ["the label against the setting", "false", [FOUR], asking("true"), "all-hosts"],
  ["the label that declines", "true", [NEW_SIX], asking("false"), undefined],
  ["a container that disables IPv6", "true", [NEW_SIX], DISABLING, undefined],
] as const) {
  test(`${title}: ${wanted ?? "no way out"}`, (t) => {
    const cluster = ClusterSpec.fromPartial({
      annotations: { labels: setting ? { [IPV6_EGRESS_LABEL]: setting } : {} },
    });
    const task = Task.fromPartial({
      spec: mail(container).task,
      networks: networks.map((spec) => ({ network: { spec } })),
    });
    t.is(ipv6EgressOf(withEgressDecision(task, cluster)), wanted);
  });
}

test("the mark of a new network is no difference from its file", (t) => {
  t.notDeepEqual(NEW_SIX, OLD_SIX);
  t.deepEqual(networkDrift(NEW_SIX, OLD_SIX), []);
});

test("an upgraded cluster opens new networks only, and its setting changes no task that runs", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const run = async (name: string, target: string) => {
    const { id } = await cluster.createService(processService(name, 1, { task: { networks: [{ target }] } }));
    await cluster.until(`${name} has its addresses`, () => cluster.tasks(id)[0]?.networks.length === 1);
    return () => cluster.tasks(id).map(ipv6EgressOf);
  };
  const existing = await cluster.createNetwork("existing", { ipv6Enabled: true });
  await setEgress(cluster, undefined);
  t.deepEqual((await run("first", existing.id))(), ["all-hosts"], "a new cluster has the setting, and keeps it");
  await cluster.manager.store.update((tx) => {
    const stored = tx.all("cluster")[0]!;
    const annotations = { name: "default", labels: {}, indices: [] };
    tx.update("cluster", { ...stored, spec: { ...stored.spec!, annotations } });
  });
  const closed = await run("closed", existing.id);
  const fresh = await run("fresh", (await cluster.createNetwork("fresh", { ipv6Enabled: true })).id);
  await setEgress(cluster, "true");
  const opened = await run("opened", existing.id);
  t.deepEqual([closed(), fresh(), opened()], [[undefined], ["all-hosts"], ["all-hosts"]]);
});

test("the settings are refused when they are wrong, and while a manager runs Docker", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { FAILED_PRECONDITION, INVALID_ARGUMENT } = status;
  await refusedAs(t, setEgress(cluster, "on"), INVALID_ARGUMENT, /"on" is not true or false/);
  await refusedAs(t, cluster.createService(mail(asking("no"))), INVALID_ARGUMENT, /"no" is not true or false/);
  const misplaced = processService("mail", 0, { annotations: { name: "mail", ...asking("false") } });
  await refusedAs(t, cluster.createService(misplaced), INVALID_ARGUMENT, /set it on the container/);
  await cluster.addDockerManager();
  await setEgress(cluster, "false");
  await refusedAs(t, setEgress(cluster, "true"), FAILED_PRECONDITION, /on n1 first/);
  await refusedAs(t, cluster.createService(mail(asking("true"))), FAILED_PRECONDITION, /on n1 first/);
  await t.notThrowsAsync(cluster.createService(mail(asking("false"))));
  const fits = (value: string) => whyNotOnDocker(mail(asking(value)).task, []) === undefined;
  t.deepEqual([fits("true"), fits("false")], [false, true]);
});

test("a service that asks for the way out does not return to Docker", (t) => {
  t.like(serviceLimits(mail(asking("true"))), [{ what: `the label ${CONTAINER_EGRESS_LABEL}`, isHarmless: false }]);
  t.deepEqual(serviceLimits(mail(asking("false"))), []);
});
