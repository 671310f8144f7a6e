/** Checks that the adapters answer as the release did. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { credentials } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { readReverseName } from "../../src/agent/dns/reverse-name.js";
import { TaskError } from "../../src/agent/runtime/contract.js";
import { SessionMessage } from "../../src/api/generated/docker/swarmkit/v1/dispatcher.js";
import { Node, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability, TaskSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State, WeightedPeer } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { Endpoint } from "../../src/api/generated/tswarm/v1/link.js";
import { LocalNodeService } from "../../src/api/generated/tswarm/v1/node.js";
import { CommandError, UsageError } from "../../src/cli/failure.js";
import { Deadline, expandTemplate, logTo } from "../../src/compat/agent.js";
import { returnRules } from "../../src/compat/agent-network.js";
import { WatchClient } from "../../src/compat/api.js";
import { openConnection, readEnvFile } from "../../src/compat/cli.js";
import { atLeisure, presenceOf, RestingQueue, ServiceDesk, SessionNews } from "../../src/compat/manager.js";
import { filesOf, overlaps, readSubnet, subnetHolds } from "../../src/compat/model.js";
import type { ServiceStoreView } from "../../src/manager/orchestrator/service-store-view.js";
import type { ClusterContext } from "../../src/manager/orchestrator/slot.js";
import type { StoreReader } from "../../src/store/tables.js";
import { temporaryDirectory } from "../temporary-directory.js";

function unusedPath(t: ExecutionContext): string {
  return join(temporaryDirectory(t), "file");
}

test("subnets are compared as texts, as bytes and with reverse names", (t) => {
  t.true(overlaps("10.0.0.1/8", "10.1.0.0/24"));
  t.false(overlaps("10.0.0.0/24", "10.0.1.0/24"));
  const subnet = readSubnet("10.0.2.0/23");
  t.deepEqual([...subnet.bytes, subnet.prefixLength], [10, 0, 2, 0, 23]);
  t.true(subnetHolds(subnet, readReverseName("5.3.0.10.in-addr.arpa")!));
  t.false(subnetHolds(subnet, { bytes: Buffer.of(10, 0, 4, 1), prefixLength: 32 }));
  t.true(subnetHolds(readSubnet("fd00::/64"), { bytes: readSubnet("fd00::1/128").bytes, prefixLength: 128 }));
});

test("filesOf finds a task's secrets", (t) => {
  const spec = TaskSpec.fromPartial({ runtime: { $case: "container", value: { secrets: [{ secretId: "s" }] } } });
  t.is(filesOf(spec).secrets[0]?.secretId, "s");
  t.deepEqual(filesOf(TaskSpec.fromPartial({})).configs, []);
});

test("returnRules notes each gateway and restores the mark", (t) => {
  const keys = (...gateways: Endpoint[]) => returnRules(gateways, "10.0.0.0/24", "eth0").map(({ key }) => key);
  t.deepEqual(keys(), []);
  t.deepEqual(keys(Endpoint.fromPartial({ address: "10.0.0.2" })), ["return/note/10.0.0.2", "return/restore"]);
});

test("a template is filled in, or fails with a TaskError", (t) => {
  const node = { id: "n", hostname: "host", architecture: "x86_64", os: "linux" };
  const task = Task.fromPartial({ slot: 2 });
  t.is(expandTemplate("{{.Node.Hostname}}-{{.Task.Slot}}", task, node), "host-2");
  t.throws(() => expandTemplate("{{.Nothing}}", task, node), { instanceOf: TaskError });
});

test("a deadline passes", async (t) => {
  await t.notThrowsAsync(new Deadline(1).passed);
});

test("logTo writes a line with its time and part", (t) => {
  const stream = new PassThrough();
  logTo(stream, "agent")("a\nb");
  t.regex(String(stream.read()), /^\S+Z agent: a b\n$/);
});

test("readEnvFile leaves names without a value to its caller", (t) => {
  const path = unusedPath(t);
  t.throws(() => readEnvFile(path, "--env-file"), { instanceOf: UsageError });
  writeFileSync(path, "# comment\r\n A=1\r\n\nB\n");
  t.deepEqual(readEnvFile(path, "--env-file"), ["A=1", "B"]);
});

test("openConnection asks its third argument why nobody listens", async (t) => {
  const reason = new CommandError("away");
  const connection = openConnection({ kind: "unix", path: unusedPath(t) }, 10_000, async () => reason);
  t.teardown(() => connection.close());
  await t.throwsAsync(connection.call(LocalNodeService.info, {}), { is: reason });
});

test("WatchClient is a client class", (t) => {
  const client = new WatchClient(`unix:${unusedPath(t)}`, credentials.createInsecure());
  t.teardown(() => client.close());
  t.true(client instanceof WatchClient);
  t.is(typeof client.watch, "function");
  t.is(WatchClient.serviceName, "docker.swarmkit.v1.Watch");
});

test("offsets leave a RestingQueue in order, after their first rest", (t) => {
  const queue = new RestingQueue();
  queue.push(7, 10);
  queue.push(3, 20);
  queue.push(7, 30);
  t.deepEqual([queue.shift(9), queue.shift(25), queue.nextMs], [undefined, 7, 20]);
});

test("presenceOf answers in the release's words", (t) => {
  const nodes = [
    Node.fromPartial({}),
    Node.fromPartial({ status: { state: NodeStatus_State.DOWN } }),
    Node.fromPartial({ spec: { availability: NodeSpec_Availability.DRAIN } }),
    undefined,
  ];
  const task = Task.fromPartial({ nodeId: "n" });
  const presences = nodes.map((node) => presenceOf(task, { node: () => node } as unknown as ClusterContext));
  t.deepEqual(presences, ["here", "silent", "leaving", "gone"]);
});

test("SessionNews names the manager that it was given", (t) => {
  const self = WeightedPeer.fromPartial({ peer: { nodeId: "n" } });
  const news = new SessionNews(self);
  t.true(news.look({ all: () => [], find: () => [] } as unknown as StoreReader));
  t.deepEqual(SessionMessage.decode(news.bytes).managers, [self]);
});

test("a ServiceDesk's pass runs at leisure and has alarms", async (t) => {
  const desk = new ServiceDesk("s", undefined);
  const { alarms } = await atLeisure(desk.pass({ tasksOf: () => [] } as unknown as ServiceStoreView));
  t.deepEqual(alarms, []);
  t.false(desk.isDirty);
  desk.lookAtAll();
  t.true(desk.isDirty);
});
