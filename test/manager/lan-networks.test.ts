/** Tests which macvlan and ipvlan networks the managers accept, and where their tasks may run. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { Network, Node, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NetworkSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { PortConfig_PublishMode } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkNetworkSpec } from "../../src/manager/control/validation/network-spec.js";
import { FEATURES } from "../../src/manager/features.js";
import { hasPlugins, neededPlugins } from "../../src/manager/scheduler/plugins.js";
import { whyNotOnDocker } from "../../src/model/docker/docker-limits.js";
import { DEFAULT_ENCRYPTION_LABEL } from "../../src/model/encryption/default-encryption.js";
import { LOAD_BALANCER_LABEL } from "../../src/model/labels/node-labels.js";
import { CONFIG_PLUGIN } from "../../src/model/network/lan-networks.js";
import { settingsWithoutEffect } from "../../src/model/without-effect.js";
import { processService, TestCluster } from "./test-cluster.js";

const FROM = { configFrom: { $case: "network", value: "wired" } } as const;
const SUBNET = { ipam: { configs: [{ subnet: "192.168.1.0/24" }] } };
const driver = (name: string, options = {}) => ({ driverConfig: { name, options } });
const specOf = (fields: object) => NetworkSpec.fromPartial({ annotations: { name: "lan" }, ...fields });
const networkOf = (fields: object) =>
  Network.fromPartial({ id: "n1", spec: specOf(fields), driverState: { name: specOf(fields).driverConfig!.name } });
const AGENT = { [LOAD_BALANCER_LABEL]: "ipvs" };

test("specifications", (t) => {
  for (const [fields, refusal] of [
    [{ ...driver("macvlan"), ...FROM, internal: true }],
    [{ ...driver("ipvlan", { parent: "eth0", ipvlan_mode: "l2" }), ...SUBNET }],
    [{ ...driver("macvlan"), ...FROM, ...SUBNET }, /come from the configuration wired; leave them out/],
    [{ ...driver("ipvlan", { parent: "eth0" }), ...FROM }, /come from the configuration wired/],
    [{ ...driver("macvlan"), ingress: true }, /needs the driver overlay, not macvlan$/],
    [driver("macvlan", { encrypted: "" }), /^a macvlan network cannot be encrypted$/],
    [FROM, /^config-from needs the driver macvlan or ipvlan$/],
  ] as const) {
    const check = () => checkNetworkSpec(specOf(fields));
    if (refusal) t.throws(check, { message: refusal });
    else t.notThrows(check);
  }
});

test("a task needs the driver and the configuration, which only tswarm's nodes report", (t) => {
  const task = Task.fromPartial({ networks: [{ network: networkOf({ ...driver("macvlan"), ...FROM }) }] });
  const macvlan = { type: "Network", name: "macvlan" };
  const config = (name: string) => ({ type: CONFIG_PLUGIN, name });
  for (const [what, engine, isFit] of [
    ["both", { labels: AGENT, plugins: [macvlan, config("wired")] }, true],
    ["another configuration", { labels: AGENT, plugins: [macvlan, config("other")] }, false],
    ["no configuration", { labels: AGENT, plugins: [macvlan] }, false],
    ["no driver", { labels: AGENT, plugins: [{ type: "Network", name: "overlay" }] }, false],
    ["Docker", { engineVersion: "28.5.2", plugins: [macvlan] }, true],
  ] as const) {
    const node = Node.fromPartial({ description: { engine: { ...engine, plugins: [...engine.plugins] } } });
    t.is(hasPlugins(neededPlugins(task, FEATURES), node), isFit, what);
  }
  t.is(whyNotOnDocker(undefined, [networkOf({ ...driver("macvlan"), ...FROM })]), undefined);
  t.truthy(whyNotOnDocker(undefined, [networkOf({ ...driver("macvlan"), ...SUBNET })]));
});

test("a port in host mode gets a warning", (t) => {
  const ports = [{ targetPort: 53, publishedPort: 53, publishMode: PortConfig_PublishMode.HOST }];
  const spec = processService("dns", 1, { task: { networks: [{ target: "n1" }] }, endpoint: { ports } });
  t.regex(settingsWithoutEffect(spec, [networkOf(driver("macvlan"))]).join(), /^port 53 is not published in host mode/);
});

test("the network is not encrypted by default, and takes no process", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { store } = cluster.manager;
  await store.update((tx) => {
    const one = tx.all("cluster")[0]!;
    const annotations = { ...one.spec!.annotations!, labels: { [DEFAULT_ENCRYPTION_LABEL]: "ipsec" } };
    tx.update("cluster", { ...one, spec: { ...one.spec!, annotations } });
  });
  const { spec } = await cluster.createNetwork("lan", { ...driver("macvlan"), ...FROM });
  t.deepEqual(spec?.driverConfig?.options, {});
  const process = processService("p", 1, { task: { networks: [{ target: "lan" }] } });
  await t.throwsAsync(cluster.call(ControlService.createService, { spec: process }), {
    code: status.UNIMPLEMENTED,
    message: /only containers can be on the macvlan network lan$/,
  });
});
