/** A fake cluster with two services, and helpers that run tsctl against it. */
import anyTest, { type ExecutionContext, type TestFn } from "ava";
import { Config, Secret } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { NodeVolume } from "../../src/api/generated/tswarm/v1/volumes.js";
import { CLUSTER, HOST1, HOST2, id, processService, SHOP, taskOf } from "./fixtures.js";
import { output } from "./output.js";
import { Peer } from "./peer.js";

export interface Context {
  peer: Peer;
}

/** Declares a test that has a cluster of its own in its context. */
export function test(title: string, run: (t: ExecutionContext<Context>) => unknown): void {
  (anyTest as TestFn<Context>)(title, async (t) => {
    t.context = { peer: await startShop() };
    t.teardown(() => t.context.peer.stop());
    await run(t);
  });
}

async function startShop(): Promise<Peer> {
  const peer = await Peer.start();
  const web = processService("web");
  peer.nodes = [HOST2, HOST1];
  peer.networks = [SHOP];
  peer.secrets = [Secret.fromPartial({ id: id("password") })];
  peer.configs = [Config.fromPartial({ id: id("site") })];
  peer.clusters = [CLUSTER];
  peer.volumes.set(HOST2.id, [NodeVolume.fromPartial({ name: "data", driver: "local", users: ["web.2"] })]);
  peer.manager = { nodeId: HOST1.id };
  peer.services = [web, processService("api", 1)];
  peer.tasks = () => [
    taskOf(web, 3),
    taskOf(web, 2, TaskState.FAILED, { id: id("told"), desiredState: TaskState.SHUTDOWN, err: "exit status 1" }),
    taskOf(web, 2),
    taskOf(web, 1),
  ];
  return peer;
}

export const json = async (t: ExecutionContext<Context>, ...args: string[]) => JSON.parse(await output(t, ...args));
