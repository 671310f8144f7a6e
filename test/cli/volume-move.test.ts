/** Tests how tsctl follows moves of volumes, with a leader whose answers are scripted. */

import { status } from "@grpc/grpc-js";
import type { ExecutionContext } from "ava";
import { NodeSpec_Availability as Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { DrainPlan } from "../../src/api/generated/tswarm/v1/drains.js";
import {
  ListPinsResponse,
  VolumeMove_Phase as Phase,
  type VolumeMove,
} from "../../src/api/generated/tswarm/v1/volume_pins.js";
import type { Terminal } from "../../src/cli/terminal.js";
import { MoveDisplay } from "../../src/cli/volume/move-display.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { withOneLine } from "../one-line.js";
import { HOST1, HOST2, taskOf } from "./fixtures.js";
import { Refusal } from "./peer.js";
import { DB, MOVE, PIN, USE } from "./pinned-shop.js";
import { interrupted, start, tsctl } from "./run.js";
import { type Context, test } from "./shop.js";

type Step = Partial<VolumeMove> | Refusal;

/** Lets each move take these steps, one at each request, and stay at the last. The pin follows. @returns the pins, which a test may add to */
function script(t: ExecutionContext<Context>, ...steps: readonly Step[]): (typeof PIN)[] {
  const { peer } = t.context;
  const pins = [{ ...PIN }];
  let at = 0;
  let moved = "";
  peer.services.push(DB);
  peer.tasks = () => [taskOf(DB, 1, TaskState.RUNNING, { nodeId: HOST2.id })];
  peer.overrides.set("listPins", () =>
    ListPinsResponse.fromPartial({ pins, uses: pins.map(({ name }) => ({ ...USE, volume: name })) }),
  );
  peer.overrides.set("startMove", ({ name }: { name: string }) => {
    at = 0;
    moved = name;
    return { move: MOVE };
  });
  peer.overrides.set("getMove", () => {
    const step = steps[Math.min(at++, steps.length - 1)]!;
    if (step instanceof Refusal) throw step;
    if (step.phase === Phase.SWITCHED || step.phase === Phase.DONE)
      pins.find(({ name }) => name === moved)!.nodeId = HOST2.id;
    return { move: { ...MOVE, ...step }, sentBytes: 0 };
  });
  return pins;
}

const move = (t: ExecutionContext<Context>, ...args: string[]) => tsctl(t.context.peer, "volume", "move", ...args);
const drain = (t: ExecutionContext<Context>) =>
  tsctl(t.context.peer, "node", "update", "--availability", "drain", "--move-volumes", "host1");
const availability = (t: ExecutionContext<Context>) =>
  t.context.peer.nodes.find(({ id }) => id === HOST1.id)?.spec?.availability;

const SHARES_A_NODE = "volume rows would share a node with another member of its service";

test("a move is followed through an election, until its service has converged", async (t) => {
  const election = new Refusal(status.UNAVAILABLE, "the swarm does not have a leader");
  script(
    t,
    { phase: Phase.COPYING, pass: 1 },
    election,
    { phase: Phase.STOPPING },
    { phase: Phase.SWITCHED },
    { phase: Phase.DONE },
  );
  t.deepEqual(await move(t, "rows", "--to", "host2"), {
    status: 0,
    stdout: "rows\n",
    stderr: `moving volume rows from host1 to host2
  copying 3MiB
  stopping the tasks
db: 1 of 1 tasks running
db: verify: service converged
volume rows is now on node host2
host1 keeps the old copy for a day, as rows.old
`,
  });
});

test("a move that fails, and a service that does not start after the switch, end with status 1 and say where the data is", async (t) => {
  script(t, { phase: Phase.FAILED, error: "no space" }, { phase: Phase.ABANDONED });
  t.deepEqual(withOneLine(await move(t, "rows", "--to", "host2", "-q")), {
    status: 1,
    stdout: "",
    stderr: "tsctl: the move to node host2 failed: no space; volume rows stays on node host1\n",
  });
  t.context.peer.overrides.set("getMove", () => ({ move: { ...MOVE, phase: Phase.DONE }, sentBytes: 0 }));
  const ended = { status: { state: TaskState.FAILED, err: "exit status 3", message: "not restarted: it may not be" } };
  t.context.peer.tasks = () => [taskOf(DB, 1, TaskState.FAILED, ended)];
  const { status, stderr } = await move(t, "rows", "--to", "host2", "-q");
  t.is(status, 1);
  t.regex(oneLine(stderr), /^tsctl: service db failed to start; .*; volume rows is now on node host2\n$/);
});

test("Ctrl-C ends the waiting, and says that the move goes on", async (t) => {
  script(t, { phase: Phase.COPYING, pass: 1 });
  const running = start(["--timeout", "5m", "volume", "move", "rows", "--to", "host2"], {
    SWARM_SOCKET: t.context.peer.socket,
  });
  const { status, stderr } = await interrupted(running, "copying");
  t.is(status, 130);
  t.regex(
    oneLine(stderr),
    /stopped waiting: the move of volume rows continues; .*"tsctl volume move rows --cancel"\n$/,
  );
  t.deepEqual(t.context.peer.requests("cancelMove"), []);
});

test("progress has the bytes and the rate, and a log gets a line only every ten seconds", (t) => {
  let nowMs = 0;
  let log = "";
  const writeError = (text: string) => {
    log += text;
  };
  const display = new MoveDisplay({ isScreen: false, now: () => nowMs, writeError } as Terminal);
  for (; nowMs <= 10_000; nowMs += 1000)
    display.show({ ...MOVE, phase: Phase.COPYING, pass: 1 }, (nowMs / 1000) * 200 * 1024);
  t.is(log, "  copying 3MiB\n  copying 3MiB: 1.95MiB sent, 200KiB/s\n");
});

test("wrong command lines, and settings that Docker's manager would ignore, get one line", async (t) => {
  const cases: readonly (readonly [line: string, status: number, message: RegExp])[] = [
    ["volume move rows", 2, /--to is required/],
    ["volume move rows --to host2 --cancel", 2, /--to cannot be combined with --cancel/],
    ["volume move /srv --to host2", 2, /VOLUME: "\/srv" includes invalid characters/],
    ["volume move rows --to host9", 1, /no such node: host9/],
    ["volume pin rows", 2, /--node is required/],
    ["node update --availability pause --move-volumes host1", 2, /requires --availability drain/],
    ["node update --availability drain --move-volumes host1", 1, /node host1 was not drained/],
    [
      "service update -d --at-most-one web",
      1,
      /tswarm.at-most-one=true is not possible through one of Docker's managers/,
    ],
    ["service update -d --publish-add 127.0.0.1:5432:5432 web", 1, /on one address is not possible/],
    ["service create -d --publish 127.0.0.1:5432:5432 -- true", 1, /on one address is not possible/],
    [
      "service update -d --label-add tswarm.backup.schedule=@daily web",
      1,
      /the use of tswarm\.backup\.\* labels is not possible/,
    ],
    ["service update -d --pre-start migrate web", 1, /tswarm.pre-start is not possible/],
  ];
  for (const [line, status, message] of cases) {
    const outcome = await tsctl(t.context.peer, ...line.split(" "));
    t.like(outcome, { status, stdout: "" }, line);
    t.regex(oneLine(outcome.stderr), message);
    t.is(oneLine(outcome.stderr).split("\n").length, 2, line);
  }
  t.deepEqual(
    ["updateNode", "updateService", "createService"].flatMap((method) => t.context.peer.requests(method)),
    [],
  );
});

test("--move-volumes drains after the moves, and then moves what was pinned meanwhile", async (t) => {
  const { peer } = t.context;
  const pins = script(t, { phase: Phase.DONE });
  peer.overrides.set("updateNode", (request) => {
    pins.push({ ...PIN, name: "late" });
    return peer.answer("updateNode")(request);
  });
  t.like(await drain(t), { status: 0, stdout: "host1\n" });
  const changes = peer.calls.filter(({ method }) => method === "startMove" || method === "updateNode");
  t.deepEqual(
    changes.map(({ request }) => request.name ?? "drain"),
    ["rows", "drain", "late"],
  );
  t.is(availability(t), Availability.DRAIN);
});

test("--move-volumes leaves a member that could only join a sibling, says so, and drains", async (t) => {
  const { peer } = t.context;
  script(t, { phase: Phase.DONE });
  peer.overrides.set("startMove", () => {
    throw new Refusal(status.FAILED_PRECONDITION, `${SHARES_A_NODE} (node host2 has db.2)`, { kind: "sibling-node" });
  });
  t.deepEqual(withOneLine(await drain(t)), {
    status: 0,
    stdout: "host1\n",
    stderr:
      'tsctl: warning: volume rows stays on node host1, because no other node can take volume rows; node host2 already runs db.2, another replica of the service that uses this volume; tswarm keeps the replicas of a service on separate nodes, so that one failed node cannot destroy the data of two replicas; the task that uses the volume cannot run until host1 is active again; to move the volume anyway, run "tsctl volume move rows --to NODE"\n',
  });
  t.is(availability(t), Availability.DRAIN);
});

test("--move-volumes moves nothing when a later move would be refused", async (t) => {
  const { peer } = t.context;
  script(t, { phase: Phase.DONE });
  const moves = [
    { volumes: ["rows"], toNodeName: "host2" },
    { volumes: ["x"], refusal: "volume x cannot move" },
  ];
  peer.overrides.set("planDrain", () => DrainPlan.fromPartial({ moves }));
  t.like(withOneLine(await drain(t)), {
    status: 1,
    stderr:
      "tsctl: node host1 was not drained, because volume x cannot move; no volume was moved; correct the cause, and run the command again\n",
  });
  t.deepEqual([...peer.requests("startMove"), ...peer.requests("updateNode")], []);
});

test("under a leader that cannot plan, retire says so, and does not drain a member that has no node", async (t) => {
  const { peer } = t.context;
  script(t)[0]!.nodeId = HOST2.id;
  peer.overrides.set("leave", () => ({}));
  peer.overrides.set("startMove", () => {
    throw new Refusal(status.FAILED_PRECONDITION, `${SHARES_A_NODE} (node host1 has db.2)`, { kind: "sibling-node" });
  });
  const outcome = await tsctl(peer, "node", "retire", "host2");
  t.is(outcome.status, 1);
  t.regex(
    oneLine(outcome.stderr),
    /warning: tsctl continues without .*only the placement constraints were checked.*\n.*node host2 was not drained, because .*already runs db.2, another replica .*; add a node, .*\n$/,
  );
  t.deepEqual(peer.requests("updateNode"), []);
});

test("a move that fails leaves the node undrained, also one after the drain", async (t) => {
  const { peer } = t.context;
  const pins = script(t, { phase: Phase.ABANDONED, error: "no space" });
  const early = await drain(t);
  t.is(early.status, 1);
  t.regex(oneLine(early.stderr), /failed: no space; volume rows stays on node host1; node host1 was not drained\n$/);
  t.deepEqual(peer.requests("updateNode"), []);

  pins.length = 0;
  peer.overrides.set("updateNode", (request) => {
    pins[0] = { ...PIN };
    return peer.answer("updateNode")(request);
  });
  t.is((await drain(t)).status, 1);
  t.is(peer.requests("updateNode").length, 2);
  t.is(availability(t), Availability.ACTIVE);
});
