/** Tests the commands for volumes. */

import { status } from "@grpc/grpc-js";
import type { ExecutionContext } from "ava";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { NodeVolume } from "../../src/api/generated/tswarm/v1/volumes.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { HOST1, HOST2, id } from "./fixtures.js";
import { output } from "./output.js";
import { Refusal } from "./peer.js";
import { tsctl } from "./run.js";
import { type Context, json, test } from "./shop.js";

const HOST3 = Node.fromPartial({
  id: id("n3"),
  description: { hostname: "host3" },
  status: { state: NodeState.DOWN },
});

async function refused(t: ExecutionContext<Context>, exit: number, message: RegExp, ...args: string[]) {
  const outcome = await tsctl(t.context.peer, "volume", ...args);
  t.is(outcome.status, exit, args.join(" "));
  t.regex(oneLine(outcome.stderr), message);
  t.is(oneLine(outcome.stderr).trim().split("\n").length, 1);
}

test("ls shows the volumes of all nodes, with docker's filters", async (t) => {
  const { peer } = t.context;
  const labels = { tier: "db" };
  peer.volumes.set(HOST1.id, [
    NodeVolume.fromPartial({ name: "data", driver: "local", labels }),
    NodeVolume.fromPartial({ name: "backup", driver: "nfs" }),
  ]);
  const lines = (await output(t, "volume", "ls")).split("\n").map((line) => line.split(/ {2,}/));
  t.deepEqual(lines, [
    ["DRIVER", "VOLUME NAME", "NODE", "SIZE", "SERVICES", "STATE"],
    ["nfs", "backup", "host1", "remote"],
    ["local", "data", "host1"],
    ["local", "data", "host2"],
    [""],
  ]);
  const names = (...args: string[]) => output(t, "volume", "ls", "-q", ...args);
  t.is(await names("--node", "host2"), "data\n");
  t.is(await names("-f", "dangling=true"), "backup\ndata\n");
  t.is(await names("-f", "label=tier"), "data\n");
  t.is(await names("-f", "label=tier=web"), "");
  t.is(await names("-f", "name=ack", "-f", "name=x"), "backup\n");
  t.is(await names("-f", "driver=local", "-f", "dangling=0"), "data\n");
  await refused(
    t,
    2,
    /"size=1" is not a valid filter; write name=, driver=, label= or dangling=/,
    "ls",
    "-f",
    "size=1",
  );
  await refused(t, 2, /"maybe" is not a valid value for dangling; use true, false/, "ls", "-f", "dangling=maybe");
});

test("an unresponsive node is reported, and the volumes of the others are listed", async (t) => {
  const { peer } = t.context;
  peer.nodes = [HOST1, HOST2, HOST3];
  const list = peer.answer("list");
  peer.overrides.set("list", (request: { nodeId: string }) => {
    if (request.nodeId === HOST1.id) throw new Refusal(status.UNAVAILABLE, "node host1 has no connection");
    return list(request as never);
  });
  const outcome = await tsctl(peer, "volume", "ls", "-q");
  t.deepEqual([outcome.status, outcome.stdout], [0, "data\n"]);
  t.is(outcome.stderr, "tsctl: warning: node host1 has no connection\ntsctl: warning: node host3 is down\n");
  await refused(
    t,
    1,
    /volume data was not removed, because a node that could not be checked .*on host2, add --node host2/,
    "rm",
    "data",
  );
  await refused(
    t,
    1,
    /no such volume: other; the volume may be on a node that could not be asked \(node host1 has no connection; node host3 is down\)/,
    "rm",
    "-f",
    "other",
  );
  t.is((await json(t, "volume", "inspect", "data", "--format", "json"))[0].node, "host2");
});

test("create acts on the node of the manager that answers, and says so", async (t) => {
  const { peer } = t.context;
  const outcome = await tsctl(peer, "volume", "create", "-o", "type=nfs", "-l", "a=b", "new");
  t.deepEqual(outcome, {
    status: 0,
    stdout: "new\n",
    stderr: "the volume is on node host1; use --node to choose another node\n",
  });
  t.like(peer.requests("create")[0], { nodeId: HOST1.id, name: "new", options: { type: "nfs" }, labels: { a: "b" } });
  t.regex(await output(t, "volume", "create", "--node", "host2"), /^[0-9a-f]{64}\n$/);
  t.is(peer.requests("create")[1]?.nodeId, HOST2.id);
  await refused(t, 2, /NAME: volume name is too short/, "create", "x");
  await refused(t, 2, /NAME: "\/srv" includes invalid characters/, "create", "/srv");
  await refused(t, 1, /no such node: host9/, "create", "--node", "host9", "data");
});

test("a volume name on several nodes requires --node, and a volume in use is not removed", async (t) => {
  const { peer } = t.context;
  const page = await output(t, "volume", "inspect", "data");
  t.regex(page, /^Name: +data\nNode: +host2\n(?:.*\n)*Used by:\n {2}web\.2\n/);
  await refused(t, 1, /^tsctl: remove data: volume is in use - \[web\.2\]$/m, "rm", "data");

  peer.volumes.set(HOST1.id, [NodeVolume.fromPartial({ name: "data" })]);
  await refused(t, 1, /volume data exists on 2 nodes: host1, host2\W+[Cc]hoose one of them with --node/, "rm", "data");
  t.is(await output(t, "volume", "rm", "--node", "host1", "data"), "data\n");
  t.deepEqual(peer.volumes.get(HOST1.id), []);
  await refused(t, 1, /no such volume: other/, "rm", "other");
  t.is(await output(t, "volume", "rm", "-f", "other"), "other\n");
});
