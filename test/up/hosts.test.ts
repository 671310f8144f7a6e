/** Tests which bind mounts count as missing, and which files would be lost. */

import test from "ava";
import { Node, Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { VolumeAccessService } from "../../src/api/generated/tswarm/v1/volumes.js";
import { MEANING_OF_UP, whyNotOnDocker } from "../../src/model/docker/docker-limits.js";
import { ANONYMOUS_DATA_LABEL } from "../../src/model/labels/node-labels.js";
import { MEANING_LABEL } from "../../src/model/stacks/compose-meaning.js";
import { anonymousData } from "../../src/model/volumes/unpinned-data.js";
import type { Connection } from "../../src/operations/connection.js";
import { ClientError } from "../../src/operations/failure.js";
import { missingBinds } from "../../src/rollout/checks/node-obstacles.js";
import { planDeployment } from "../../src/rollout/plan/plan.js";
import { loadStack } from "../../src/stacks/compose/load.js";

const NODES = ["bare", "full", "silent"].map((id) => Node.fromPartial({ id, status: { state: NodeState.READY } }));
const EMPTY = { services: [], networks: [], secrets: [], configs: [], currentSecrets: new Set<string>() };

const connection = {
  async call(method: unknown, { nodeId, paths }: { nodeId: string; paths: string[] }) {
    if (method !== VolumeAccessService.findDirectories) return { nodes: NODES };
    if (nodeId === "silent") throw new ClientError("no answer");
    return { local: [], missing: nodeId === "bare" ? paths : [] };
  },
} as unknown as Connection;

for (const [title, constraint, volumes, expected] of [
  ["no possible node has it", "==bare", "./conf:/conf", ["/shop/conf"]],
  ["one node has it", "!=silent", "./conf:/conf", []],
  ["a node does not answer", "!=full", "./conf:/conf", []],
  ["the engine creates it", "==bare", "{ type: bind, source: /a, target: /a, bind: { create_host_path: true } }", []],
  ["a task may create it", "==bare", "/a:/a, /a/b:/b", ["/a"]],
] as const) {
  test(`the source of a bind mount: ${title}`, async (t) => {
    const text = `services: { web: { image: a, volumes: [${volumes}], deploy: { placement: { constraints: [node.id${constraint}] } } } }`;
    const stack = loadStack({
      name: "shop",
      files: ["-"],
      directory: "/shop",
      env: {},
      envFile: [],
      readFile: () => Buffer.from(text),
    });
    const found = await missingBinds(connection, planDeployment(stack, EMPTY, new Map()));
    t.deepEqual(
      found.map((line) => /mounts (\S+),/.exec(line)?.[1]),
      [...expected],
    );
  });
}

test("the tasks of up stay off Docker's nodes", (t) => {
  const readFile = () => Buffer.from("services: { web: { image: a } }");
  const { services } = loadStack({
    name: "shop",
    files: ["-"],
    directory: "/",
    env: {},
    envFile: [],
    readFile,
    meaning: "compose",
  });
  t.is(whyNotOnDocker(services[0]!.spec.task, []), MEANING_OF_UP);
});

test("files in a disposable VOLUME of a project are no data", (t) => {
  const labels = { [ANONYMOUS_DATA_LABEL]: '{"task":["/tmp","/var/log/app","/data"]}' };
  const dataWith = (meaning: string) =>
    anonymousData(
      Task.fromPartial({ id: "task", serviceId: "db", nodeId: "node" }),
      Node.fromPartial({ id: "node", description: { engine: { labels } } }),
      Service.fromPartial({ id: "db", spec: { annotations: { labels: { [MEANING_LABEL]: meaning } } } }),
    );
  t.deepEqual(dataWith("compose"), ["/data"]);
  t.deepEqual(dataWith(""), ["/tmp", "/var/log/app", "/data"]);
});
