/** Tests the configuration that the engine gets for a task. */
import test from "ava";
import { containerConfig } from "../../../../src/agent/runtime/docker/container-config.js";
import { Task } from "../../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ContainerSpec } from "../../../../src/api/generated/docker/swarmkit/v1/specs.js";

for (const [memorySwappiness, init] of [
  [0, false],
  [30, true],
  [undefined, undefined],
] as const) {
  test(`swappiness ${memorySwappiness} and init ${init} reach the engine as they are`, (t) => {
    const task = Task.fromPartial({ spec: { resources: { memorySwappiness } } });
    const spec = ContainerSpec.fromPartial({ image: "web:1", init });
    const config = containerConfig({
      task,
      spec,
      name: "web.1",
      labels: {},
      network: "sandbox",
      files: [],
    });
    t.like(config, { HostConfig: { MemorySwappiness: memorySwappiness, Init: init } });
  });
}

for (const [stopGracePeriod, seconds] of [
  [undefined, 10],
  [{ seconds: 0, nanos: 0 }, 0],
  [{ seconds: 60, nanos: 1e6 }, 61],
] as const) {
  test(`a grace period of ${JSON.stringify(stopGracePeriod)} is a StopTimeout of ${seconds} s`, (t) => {
    const spec = ContainerSpec.fromPartial({ image: "web:1", stopGracePeriod });
    const task = Task.fromPartial({ spec: { runtime: { $case: "container", value: spec } } });
    const plan = { task, spec, name: "web.1", labels: {}, network: "sandbox", files: [] } as const;
    t.like(containerConfig(plan), { StopTimeout: seconds });
  });
}

test("CDI names are requests for the engine's driver cdi", (t) => {
  const spec = ContainerSpec.fromPartial({ labels: { "com.tswarm.devices": "/dev/fuse,nvidia.com/gpu=all" } });
  const task = Task.fromPartial({});
  const plan = { task, spec, name: "web.1", labels: {}, network: "sandbox", files: [] } as const;
  t.like(containerConfig(plan), {
    HostConfig: {
      Devices: [{ PathOnHost: "/dev/fuse" }],
      DeviceRequests: [{ Driver: "cdi", DeviceIDs: ["nvidia.com/gpu=all"] }],
    },
  });
});

test("settings without effect do not reach the engine, which would reject or apply them", (t) => {
  const task = Task.fromPartial({ spec: { resources: { swapBytes: 1 << 20 } } });
  const spec = ContainerSpec.fromPartial({
    sysctls: { "net.ipv4.conf.all.rp_filter": "1", "net.core.somaxconn": "99" },
    mounts: [{ source: "/a", target: "/a", tmpfsOptions: { sizeBytes: 1 } }],
  });
  const plan = { task, spec, name: "web.1", labels: {}, network: "sandbox", files: [] } as const;
  const Sysctls = { "net.ipv4.conf.all.rp_filter": undefined, "net.core.somaxconn": "99" };
  t.like(containerConfig(plan), {
    HostConfig: { MemorySwap: undefined, Sysctls, Mounts: [{ Target: "/a", TmpfsOptions: undefined }] },
  });
  t.like(containerConfig({ ...plan, network: "bridge" }), { HostConfig: { Sysctls: spec.sysctls } });
});
