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
      hostname: "web",
      labels: {},
      network: "sandbox",
      files: [],
    });
    t.like(config, { HostConfig: { MemorySwappiness: memorySwappiness, Init: init } });
  });
}
