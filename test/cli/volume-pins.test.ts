/** Tests what tsctl says about pinned volumes: in lists, before changes, and while it waits. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { status } from "@grpc/grpc-js";
import type { ExecutionContext } from "ava";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState, TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  VolumeCopy_Kind as CopyKind,
  VolumeMove_Phase as Phase,
} from "../../src/api/generated/tswarm/v1/volume_pins.js";
import { NodeVolume } from "../../src/api/generated/tswarm/v1/volumes.js";
import { findingJson } from "../../src/cli/doctor/json.js";
import { checkRsync, checkVolumes } from "../../src/cli/doctor/volumes.js";
import type { Invocation } from "../../src/cli/invocation.js";
import { progressDisplay } from "../../src/cli/service/progress/display.js";
import type { Terminal } from "../../src/cli/terminal.js";
import { openConnection } from "../../src/client/open-connection.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { assess } from "../../src/operations/convergence/assess.js";
import { withOneLine } from "../one-line.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { HOST1, HOST2, id, taskOf } from "./fixtures.js";
import { output } from "./output.js";
import { Refusal } from "./peer.js";
import { DB, MOVE, PIN, setPins, USE } from "./pinned-shop.js";
import { interrupted, start, tsctl } from "./run.js";
import { type Context, json, test } from "./shop.js";

const HOST3 = Node.fromPartial({ id: id("n3"), description: { hostname: "host3" }, status: { state: NodeState.DOWN } });

const run = (t: ExecutionContext<Context>, line: string) => tsctl(t.context.peer, ...line.split(" "));
const volumes = (...names: string[]) =>
  names.map((name) => NodeVolume.fromPartial({ name, driver: "local", usage: { sizeBytes: 1536 } }));

/** Gives the cluster a volume in each state. */
function inAllStates(t: ExecutionContext<Context>): void {
  const { peer } = t.context;
  peer.nodes = [HOST1, HOST2, HOST3];
  peer.volumes.set(HOST1.id, volumes("rows", "rows.old", "twin", "free", "going"));
  peer.volumes.set(HOST2.id, volumes("rows", "going.incoming-0a"));
  const on = ({ id: nodeId, description }: Node) => ({ nodeId, nodeName: description!.hostname });
  setPins(t, {
    pins: [
      { ...PIN, ...on(HOST2) },
      { ...PIN, name: "away", ...on(HOST3) },
      { ...PIN, name: "gone" },
      { ...PIN, name: "going", moveId: id("going") },
      { ...PIN, name: "lost", nodeId: id("n4"), nodeName: "host4" },
      { ...PIN, name: "new", hasData: false },
      { name: "twin", copies: [on(HOST1), { ...on(HOST3), kind: CopyKind.UNKNOWN }] },
    ],
    uses: [USE, { ...USE, volume: "twin" }],
    moves: [
      { ...MOVE, phase: Phase.DONE, since: { seconds: Math.floor(Date.now() / 1000) - 1800 } },
      { ...MOVE, id: id("going"), phase: Phase.COPYING, volumes: [{ name: "going" }] },
    ],
    startFirstServices: ["web"],
  });
}

test("ls shows what each copy is to the cluster, and what needs a decision", async (t) => {
  inAllStates(t);
  const { status, stdout, stderr } = await run(t, "volume ls");
  t.is(status, 0);
  t.is(
    stdout,
    `DRIVER   VOLUME NAME         NODE      SIZE   SERVICES   STATE
local    away                host3                       pinned, unreachable
local    free                host1   1.5KiB
local    going               host1   1.5KiB              moving to host2
local    going.incoming-0a   host2   1.5KiB              moving from host1
local    gone                host1                       pinned, missing
local    lost                host4                       pinned, node removed
local    rows                host1   1.5KiB   db         stray (pinned to host2)
local    rows                host2   1.5KiB   db         pinned
local    rows.old            host1   1.5KiB              old copy (23 hours left)
local    twin                host1   1.5KiB   db         undecided
local    twin                host3            db         undecided
`,
  );
  t.regex(
    stderr,
    /^volume twin is undecided between host1 \(1.5KiB\) and host3 \(no response\): .*volume pin twin --node NODE/m,
  );
  for (const name of ["away", "gone", "lost"]) t.true(stderr.includes(`"tsctl volume release ${name}"`), name);
  t.is((await run(t, "volume ls -q -f dangling=true")).stdout, "free\n");
  t.is(await output(t, "volume", "ls", "-q", "--node", "host2"), "going.incoming-0a\nrows\n");
  t.falsy(t.context.peer.requests("list").at(-1)?.withUsage, "--quiet does not measure");
  t.like((await json(t, "volume", "inspect", "rows", "--format", "json"))[0], {
    node: "host2",
    state: "pinned",
    size: 1536,
    services: ["db"],
  });
  t.regex(await output(t, "volume", "inspect", "rows"), /^Other copies:\n {2}host1, stray, 1.5KiB\n/m);
});

test("rm spares what a service names or a move needs, unless it is forced", async (t) => {
  const { peer } = t.context;
  inAllStates(t);
  peer.overrides.set("forgetCopy", () => ({}));
  const spared = await run(t, "volume rm --node host1 rows rows.old going free");
  t.like(spared, { status: 1, stdout: "free\n" });
  t.regex(
    oneLine(spared.stderr),
    /^.*service db references it; to delete .* add --force.*\n.*old copy of volume rows.*\n.*moving to node host2.*\n$/,
  );
  t.is(await output(t, "volume", "rm", "--force", "--node", "host2", "rows"), "rows\n");
  t.deepEqual(peer.requests("forgetCopy"), [{ name: "rows", nodeId: HOST2.id }]);
  t.is(peer.volumes.get(HOST1.id)?.length, 4);
});

test("create says when its copy is not the pinned one, or exists with other options", async (t) => {
  setPins(t, { pins: [PIN] });
  t.context.peer.overrides.set("create", () => ({ volume: volumes("rows")[0] }));
  const { status, stderr } = await run(t, "volume create --node host2 -o o=password=x rows");
  t.is(status, 0);
  t.regex(
    oneLine(stderr),
    /^.*already exists on node host2; the options of an existing volume cannot be changed, so these options were ignored: "o"\n.*is already pinned to node host1/,
  );
});

test("the list offers the copy of a host that has joined again", async (t) => {
  const { peer } = t.context;
  const earlier = { ...HOST3, description: HOST2.description };
  peer.nodes = [HOST1, HOST2, earlier];
  peer.volumes.set(HOST2.id, volumes("rows"));
  setPins(t, { pins: [{ ...PIN, nodeId: earlier.id, nodeName: "host2" }] });
  const { stderr } = await run(t, "volume ls");
  t.regex(stderr, new RegExp(`has joined again, use its copy with "tsctl volume pin rows --node ${HOST2.id}"`));
  t.notRegex(stderr, /volume release/);
});

test("doctor lists the volumes and services that need the operator", async (t) => {
  inAllStates(t);
  t.is((await run(t, "node update --availability drain host2")).status, 0);
  const connection = openConnection({ kind: "unix", path: t.context.peer.socket }, { timeoutMs: 60_000 });
  t.teardown(() => connection.close());
  const invocation = { connect: async () => connection, terminal: { now: Date.now } };
  const [, ...ofCluster] = await checkVolumes(invocation as unknown as Invocation, true);
  const results = [checkRsync("/nonexistent"), ...ofCluster].map(findingJson);
  t.deepEqual(
    results.map(({ state, reason }) => `${state}: ${reason}`),
    [
      "warn: not installed, so no volume can move to or from this host",
      "warn: volume twin is undecided between host1 (1.5KiB) and host3 (no response)",
      "warn: volume away is on node host3, which is unreachable",
      "warn: volume gone is missing on node host1",
      "warn: volume lost is on node host4, which was removed",
      "warn: volume rows is on node host2, which is drained",
      "warn: an update of web starts the new task before it stops the old one, so two tasks can write to one volume at the same time",
    ],
  );
});

test("changes of a node say what they strand, and succeed", async (t) => {
  const { peer } = t.context;
  const web = peer.services[0]!;
  const annotations = { ...web.spec!.annotations!, labels: { "tswarm.at-most-one": "true" } };
  peer.services = [DB, { ...web, spec: { ...web.spec!, annotations } }];
  setPins(t, { pins: [PIN, { ...PIN, name: "idle" }], uses: [USE] });
  const warnings = async (line: string) => {
    const { status, stderr } = await run(t, `node ${line}`);
    t.is(status, 0, line);
    return oneLine(stderr).replaceAll("tsctl: warning: ", "");
  };
  t.is(await warnings("update --label-add disk=ssd host1"), "");
  t.is(await warnings("update --availability drain host2"), "");
  t.regex(
    await warnings("update --label-rm zone host1"),
    /^service db will stop, because node host1 no longer meets .* volume rows is on host1; .*volume move rows.*\n$/,
  );
  t.regex(
    await warnings("update --availability pause host1"),
    /^service db .* while node host1 is paused, because volume rows .*--availability active host1.*\n$/,
  );
  t.regex(
    await warnings("update --availability drain host1"),
    /^service db will stop until .* volume rows .*--move-volumes host1.*\n$/,
  );
  t.regex(
    await warnings("rm --force host1"),
    /^volume idle, .*\nnode host1 is being removed while volume rows is still on that host, so service db .*volume release.*\n.*may still be writing data for services db, web; .*\n$/,
  );
});

test("the leader is asked only about services with volumes, and its refusal changes nothing", async (t) => {
  const { peer } = t.context;
  peer.overrides.set("checkService", () => ({ warnings: ["volume rows is on host1, which is down"] }));
  peer.overrides.set("planUpdate", () => ({ replaced: 0, kept: 1, removed: 0, nodes: [], unplaced: 0, reason: "" }));
  await output(t, "service", "scale", "-d", "web=2");
  t.deepEqual(peer.requests("checkService"), []);
  for (const line of [
    "create -d --name db --mount source=rows,target=/mnt -- sleep 1",
    "scale -d db=2",
    "plan db --force",
    "update -d db --mount-rm /mnt",
    "update -d db --volume-scope per-node --no-at-most-one",
  ]) {
    t.like(
      await run(t, `service ${line}`),
      { status: 0, stderr: "tsctl: warning: volume rows is on host1, which is down\n" },
      line,
    );
  }
  t.deepEqual(peer.services.at(-1)?.spec?.annotations?.labels, {
    "tswarm.volume.scope": "per-node",
    "tswarm.at-most-one": "false",
  });
  const before = peer.requests("updateService").length;
  peer.overrides.set("checkService", () => {
    throw new Refusal(status.FAILED_PRECONDITION, "volume rows has other options");
  });
  t.like(await run(t, "service scale -d web=1 db=1"), { status: 1, stderr: "tsctl: volume rows has other options\n" });
  t.is(peer.requests("updateService").length, before);
});

test("all services of a stack are checked before its first change", async (t) => {
  const { peer } = t.context;
  const folder = temporaryDirectory(t);
  const service = (volume: string) => `{ x-tswarm-process: true, command: [sleep, "1"], volumes: ["${volume}:/mnt"] }`;
  const file = join(folder, "compose.yaml");
  writeFileSync(
    file,
    `services: { a: ${service("data")}, b: ${service("typo")} }\nvolumes: { data: { external: true }, typo: { external: true } }`,
  );
  peer.overrides.set("checkService", () => ({ warnings: ["it waits"] }));
  t.deepEqual(JSON.parse((await run(t, `stack diff -c ${file} s --format json`)).stdout).warnings, [
    "service s_a: it waits",
    "service s_b: it waits",
    'no node has the external volume typo, so an empty volume with that name will be created; to see which volumes exist, run "tsctl volume ls"',
  ]);
  peer.overrides.set("checkService", ({ spec }: { spec: ServiceSpec }) => {
    if (spec.annotations?.name === "s_b") throw new Refusal(status.FAILED_PRECONDITION, "other options");
    return { warnings: [] };
  });
  t.like(withOneLine(await run(t, `stack deploy -c ${file} s`)), {
    status: 1,
    stderr: "tsctl: nothing was changed: service s_b: other options\n",
  });
  t.deepEqual([...peer.requests("createNetwork"), ...peer.requests("createService")], []);
});

test("a service whose only running task is on a node that is down has not converged", async (t) => {
  const { peer } = t.context;
  const annotations = { ...DB.spec!.annotations!, labels: { "tswarm.at-most-one": "true" } };
  const message = "waits for task old to stop on node host3, which is down";
  peer.nodes = [HOST1, HOST3];
  peer.services = [{ ...DB, spec: { ...DB.spec!, annotations } }];
  peer.tasks = () => [
    taskOf(DB, 1, TaskState.RUNNING, { id: id("old"), nodeId: HOST3.id }),
    taskOf(DB, 1, TaskState.READY, { desiredState: TaskState.READY, status: { state: TaskState.READY, message } }),
  ];
  const waiting = start(["--timeout", "5m", "service", "scale", "--verify", "0s", "db=1"], {
    SWARM_SOCKET: peer.socket,
  });
  t.regex((await interrupted(waiting, `db.1: ready on host1 (${message})`)).stderr, /^db: 0 of 1 tasks running\n/);
});

test("a screen shows the whole reason why a task is held back", (t) => {
  const words = "and so on ".repeat(12);
  for (const status of [
    { state: TaskState.PENDING, err: `volume rows is on host1, ${words}or tsctl volume release rows` },
    { state: TaskState.READY, message: `waits for task db.1, ${words}or tsctl node rm host1` },
  ]) {
    const task = taskOf(DB, 1, status.state, { status });
    const view = {
      service: DB,
      tasks: [task],
      upToDate: new Set([task.id]),
      readyNodes: new Set<string>(),
      rollbackWanted: false,
    };
    let screen = "";
    const writeError = (text: string) => {
      screen += text.replaceAll("\x1b[2K", "");
    };
    const terminal = { isScreen: true, columns: () => 80, rows: () => 24, writeError } as Terminal;
    progressDisplay(terminal, "db", () => "host1").show(assess(view));
    t.true(screen.split("\n").every((line) => line.length < 80));
    t.true(screen.replaceAll("\n  ", " ").includes(status.err ?? status.message), screen);
  }
});
