/** Tests how tsctl asks for and follows restores, with a leader whose answers are scripted. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { ExecutionContext } from "ava";
import { Consistency } from "../../src/api/generated/tswarm/v1/restic.js";
import {
  VolumeRestore_Phase as Phase,
  type StartRestoreRequest,
  VolumeRestore,
} from "../../src/api/generated/tswarm/v1/restores.js";
import { NodeVolume } from "../../src/api/generated/tswarm/v1/volumes.js";
import { oldCopyLines } from "../../src/cli/volume/restore-wait.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { HOST1, HOST2 } from "./fixtures.js";
import { PIN, setPins } from "./pinned-shop.js";
import { interrupted, start, tsctl } from "./run.js";
import { type Context, json, test } from "./shop.js";

const MAIN = fileURLToPath(new URL("../../src/cli/main.js", import.meta.url));
const RESTORE = VolumeRestore.fromPartial({
  id: "r",
  volume: "rows",
  source: "rows",
  target: "nas",
  nodeId: "n2",
  nodeName: "host2",
  snapshot: { id: "0a1b2c3d", time: { seconds: 60 } },
  oldCopyName: "rows.old",
});

/** Lets a confirmed restore take these steps, one at each request, and stay at the last. */
function script(t: ExecutionContext<Context>, ...steps: readonly Partial<VolumeRestore>[]): void {
  const { overrides } = t.context.peer;
  let at = 0;
  overrides.set("startRestore", ({ isConfirmed }: StartRestoreRequest) => ({
    restore: { ...RESTORE, id: isConfirmed ? "r" : "" },
    risks: ["it replaces the data"],
    warnings: [],
  }));
  overrides.set("getRestore", () => ({
    restore: { ...RESTORE, ...steps[Math.min(at++, steps.length - 1)] },
    progress: { bytes: 1024, totalBytes: 4096 },
  }));
}

const restore = (t: ExecutionContext<Context>, line: string) =>
  tsctl(t.context.peer, "volume", "restore", ...line.split(" "));

test("a restore says which backup it uses, and what has become of the previous data", async (t) => {
  const oldCopies = [
    { nodeId: "n2", nodeName: "host2", isRenamed: true },
    { nodeId: "n1", nodeName: "host1", isRenamed: false },
  ];
  script(t, {}, { phase: Phase.STOPPING }, { phase: Phase.SWITCHED }, { phase: Phase.DONE, oldCopies });
  t.deepEqual(await restore(t, "rows --force"), {
    status: 0,
    stdout: "rows\n",
    stderr: `restoring backup 0a1b2c3d of 1970-01-01T00:01:00Z to rows on host2
tsctl: warning: it replaces the data
  filling a new volume: about 1KiB of 4KiB
  stopping the tasks
volume rows is restored on node host2
host2 keeps the previous data as rows.old
  to go back: mount it in the services in place of rows
  to remove it: tsctl volume rm --force --node host2 rows.old
the copy on host1 stays there, and no task uses it
  to go back: tsctl volume pin rows --node host1
  to remove it: tsctl volume rm --force --node host1 rows
`,
  });
});

test("the volumes of a restore and the copy that one has kept are marked, and are not dangling", async (t) => {
  const { peer } = t.context;
  const kept = "rows.before-restore-20260101000000";
  const volumes = (...names: string[]) => names.map((name) => NodeVolume.fromPartial({ name, driver: "local" }));
  peer.volumes.clear();
  peer.volumes.set(HOST1.id, volumes("free", "rows", kept)).set(HOST2.id, volumes("rows.incoming-0a"));
  setPins(t, { pins: [{ ...PIN, moveId: "r", operation: "restore" }] });
  const listed: readonly { name: string; state: string }[] = await json(t, "volume", "ls", "--format", "json");
  t.deepEqual(
    listed.map(({ name, state }) => `${name} ${state}`),
    ["free unpinned", "rows restoring", `${kept} old-copy`, "rows.incoming-0a restoring"],
  );
  t.is((await tsctl(peer, "volume", "ls", "-q", "-f", "dangling=true")).stdout, "free\n");
  const removal = await tsctl(peer, "volume", "rm", "--node", "host1", kept);
  t.regex(oneLine(removal.stderr), /it has the data from before a restore; to .* add --force/);
});

test("a failure ends with status 1, and a dump with how it is loaded", async (t) => {
  script(t, { phase: Phase.ABANDONED, error: "no space" });
  const { status, stdout, stderr } = await restore(t, "rows -f -q");
  t.deepEqual([status, stdout], [1, ""]);
  t.regex(stderr, /\ntsctl: volume rows was not restored: no space\n$/);
  script(t, { phase: Phase.DONE, snapshot: { ...RESTORE.snapshot!, consistency: Consistency.CONSISTENCY_DUMP } });
  t.regex(
    (await restore(t, "db --as rows -f")).stderr,
    /holds the file "dump"; load that file only into an empty database/,
  );
});

test("Ctrl-C ends the waiting, and says that the restore goes on", async (t) => {
  script(t, {});
  const running = start(["--timeout", "5m", "volume", "restore", "rows", "-f"], {
    SWARM_SOCKET: t.context.peer.socket,
  });
  const { status, stderr } = await interrupted(running, "filling");
  t.is(status, 130);
  t.regex(
    oneLine(stderr),
    /stopped waiting: the restore of volume rows continues; .*"tsctl backup restore rows --cancel"\n$/,
  );
});

for (const [answer, status, confirmed] of [
  ["y", 0, [{ snapshotId: "0a1b2c3d", nodeId: "n2" }]],
  ["", 1, []],
] as const) {
  test(`at a terminal, the answer "${answer}" ends with status ${status}`, async (t) => {
    script(t, { phase: Phase.DONE });
    const { peer } = t.context;
    const env = { PATH: process.env.PATH, SWARM_SOCKET: peer.socket, NODE: process.execPath, MAIN };
    const terminal = spawn("script", ["-qec", '"$NODE" "$MAIN" volume restore rows', "/dev/null"], { env });
    let shown = "";
    terminal.stdout.on("data", (text) => {
      shown += text;
      if (shown.endsWith("Go on? [y/N] ")) terminal.stdin.write(`${answer}\n`);
    });
    t.is((await once(terminal, "close"))[0], status, shown);
    const starts = peer.requests("startRestore").filter(({ isConfirmed }) => isConfirmed);
    t.deepEqual<unknown, unknown>(
      starts.map(({ snapshotId, nodeId }) => ({ snapshotId, nodeId })),
      confirmed,
    );
  });
}

test("at a terminal, a choice among backups is asked for, and then the consent", async (t) => {
  script(t, { phase: Phase.DONE });
  const { peer } = t.context;
  const planned = peer.overrides.get("startRestore")!;
  const choice = { reason: "it has shrunk", candidates: [{ snapshot: RESTORE.snapshot, note: "the newest" }] };
  peer.overrides.set("startRestore", (request: StartRestoreRequest) =>
    request.snapshotId === "" ? { risks: [], warnings: [], choice } : planned(request as never),
  );
  const env = { PATH: process.env.PATH, SWARM_SOCKET: peer.socket, NODE: process.execPath, MAIN };
  const answering = async (answer: string) => {
    const terminal = spawn("script", ["-qec", '"$NODE" "$MAIN" volume restore rows', "/dev/null"], { env });
    let shown = "";
    terminal.stdout.on("data", (text) => {
      shown += text;
      if (shown.endsWith("to restore: ")) terminal.stdin.write(`${answer}\n`);
      if (shown.endsWith("Go on? [y/N] ")) terminal.stdin.write("y\n");
    });
    const [status] = await once(terminal, "close");
    t.regex(shown, /it has shrunk\s+ID .*\s+0a1b2c3d .* the newest/);
    return status;
  };
  t.deepEqual(await Promise.all(["", "1", "0a1b"].map(answering)), [1, 1, 0]);
  t.deepEqual(
    peer.requests("startRestore").flatMap(({ snapshotId }) => snapshotId || []),
    ["0a1b", "0a1b2c3d"],
  );
});

test("wrong command lines get one line", async (t) => {
  const cases: readonly (readonly [line: string, status: number, message: RegExp])[] = [
    ["rows --at yesterday", 2, /--at: "yesterday" is not a valid time/],
    ["rows --at 1h --backup 0a", 2, /--at cannot be combined with --backup/],
    ["rows --as /srv", 2, /--as: "\/srv" includes invalid characters/],
    ["rows --cancel --to host2", 2, /--to cannot be combined with --cancel/],
    ["rows --to host9", 1, /no such node: host9/],
  ];
  for (const [line, status, message] of cases) {
    const outcome = await restore(t, line);
    t.like(outcome, { status, stdout: "" }, line);
    t.regex(oneLine(outcome.stderr), message);
  }
});

test("no removal is advised for the former node's directory, which may be the restored one", (t) => {
  const oldCopies = [{ nodeId: "1", nodeName: "host1", isRenamed: false }];
  t.deepEqual(oldCopyLines(VolumeRestore.fromPartial({ volume: "hostdir--srv--db", nodeId: "2", oldCopies })), [
    "/srv/db on host1 was left as it is, and no task uses it there",
    "  to go back: tsctl volume pin hostdir--srv--db --node host1",
  ]);
});
