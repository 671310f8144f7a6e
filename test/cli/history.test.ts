/** Tests `events --since`, `service history` and `rollback --to` against the real manager. */

import test, { type ExecutionContext } from "ava";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { HistoryEvent, Revision } from "../../src/api/generated/tswarm/v1/history.js";
import { timestampOf } from "../../src/api/time.js";
import { eventText } from "../../src/cli/events/event-text.js";
import { historyTable } from "../../src/cli/service/history.js";
import { localUser } from "../../src/client/local-user.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { heldNode, withHold } from "../../src/model/volumes/migration-hold.js";
import { containerOf } from "../../src/model/workload.js";
import { clusterEventOf } from "../../src/operations/history/describe.js";
import { ManualClock } from "../manager/manual-clock.js";
import { nodeId, processService, TestCluster } from "../manager/test-cluster.js";
import { Peer } from "./peer.js";
import { execute, tsctl } from "./run.js";

const PAST = ["events", "--since", "0", "--until", "0s"];

async function startWeb(t: ExecutionContext, ...flags: readonly string[]) {
  const cluster = await TestCluster.start(t, 1, { clock: new ManualClock(Date.now() - 60_000) });
  const run = (...args: readonly string[]) => execute(args, { SWARM_SOCKET: cluster.socket });
  const done = async (...args: readonly string[]) => {
    const { status, stdout, stderr } = await run(...args);
    t.is(status, 0, `${args.join(" ")}: ${stderr}`);
    await cluster.manager.idle();
    return stdout;
  };
  const id = (await done("service", "create", "-d", "--name", "web", ...flags, "--", "sleep", "1")).trim();
  await cluster.untilRunning(id, 1);
  const update = (...more: readonly string[]) => done("service", "update", "-d", "web", ...more);
  return { cluster, id, run, done, update };
}

test("events and revisions tell who changed what, and never a variable's value", async (t) => {
  const { run, done, update } = await startWeb(t, "--env", "PASSWORD=hunter2");
  await update("--replicas", "2", "--env-add", "PASSWORD=hunter3");
  const { name } = localUser();
  const lines = await done(...PAST, "--filter", `author=${name}`, "--filter", "service=web");
  const [created, updated, ...others] = lines.trimEnd().split("\n");
  t.deepEqual(others, []);
  t.regex(created!, /^\S+Z service create \w{25} \(name=web, author=.+ on host1, .*\)$/);
  t.regex(updated!, /service update \w{25} \(name=web, replicas\.new=2, replicas\.old=1, author=/);
  t.regex(updated!, /changes=env PASSWORD: changed; replicas: 1 → 2/);
  t.is(await done(...PAST, "--filter", "author=nobody-else"), "");

  const table = await done("service", "history", "web");
  t.regex(
    table,
    /^REVISION +CREATED +AUTHOR +CHANGES\n1 .* on host1 +created\n2 .* env PASSWORD: changed\n +replicas: 1 → 2\n$/,
  );
  t.is(await done("service", "history", "web", "--format", "{{.Revision}} {{.Current}}"), "1 false\n2 true\n");
  const json = await done("service", "history", "web", "--format", "json");
  t.like(JSON.parse(json)[1], { revision: 2, current: true, author: { name, kind: "user", node: "host1" } });
  const first = await done("service", "history", "web", "--revision", "1");
  t.regex(first, /Settings:\n(?: .*\n)* {2}command: \(hidden\)\n {2}env PASSWORD: \(hidden\)\n/);
  const all = [
    await done(...PAST, "--format", "json"),
    await done("service", "history", "web", "--revision", "2", "--format", "json"),
  ];
  t.notRegex([lines, table, json, first, ...all].join(), /hunter/);

  t.like(await run("events", "--since", "1m", "--until", "1h"), { status: 2, stdout: "" });
  const unknown = await run("service", "history", "web", "--revision", "3");
  t.is(unknown.status, 1);
  t.regex(
    oneLine(unknown.stderr),
    /^tsctl: service web has no revision 3; its history has only these revisions: 1, 2$/m,
  );
});

test("a rollback to a revision keeps a migration's hold, and restarts no task for a forced update", async (t) => {
  const { cluster, id, run, done, update } = await startWeb(t, "--label", "first=yes");
  const first = cluster.running(id)[0]!.id;
  await update("--force", "--label-rm", "first");
  await cluster.until("the task is replaced", () => cluster.running(id).some((task) => task.id !== first));
  await cluster.updateService(id, (spec) => withHold(spec, nodeId(1)));
  const tasks = cluster.tasks(id).map((task) => task.id);
  await done("service", "rollback", "-d", "--to", "1", "web");
  const { spec } = cluster.service(id)!;
  t.is(spec?.annotations?.labels.first, "yes");
  t.is(heldNode(spec), nodeId(1));
  t.deepEqual(
    cluster.tasks(id).map((task) => task.id),
    tasks,
  );
  t.regex(await done("service", "history", "web"), /^4 .* rollback to revision 1$/m);

  t.like(await run("service", "rollback", "-d", "--to", "4", "web"), {
    status: 0,
    stderr: "service web is already at revision 4\n",
  });
  t.is(await done("service", "history", "-q", "web"), "1\n2\n3\n4\n");
});

test("a rollback to a revision has the newest registry credentials", async (t) => {
  const { cluster, done } = await startWeb(t);
  const spec = (image: string, registryAuth: string) =>
    processService("api", 0, {
      task: { runtime: { $case: "container", value: { image, pullOptions: { registryAuth } } } },
    });
  const { id } = await cluster.createService(spec("registry.example/api:1", "expired"));
  await cluster.updateService(id, () => spec("registry.example/api:2", "renewed"));
  await cluster.updateService(id, () => spec("other.example/api:3", "foreign"));
  await done("service", "rollback", "-d", "--to", "1", "api");
  t.like(containerOf(cluster.service(id)?.spec?.task), {
    image: "registry.example/api:1",
    pullOptions: { registryAuth: "renewed" },
  });
});

test("a revision whose config or network is gone is refused, also when another has its name", async (t) => {
  const { cluster, id, run, done, update } = await startWeb(t);
  await done("config", "create", "site", "/etc/passwd");
  const network = (await done("network", "create", "shop")).trim();
  await update("--replicas", "0");
  await update("--config-add", "site", "--network-add", "shop");
  await update("--config-rm", "site", "--network-rm", "shop");
  await done("config", "rm", "site");
  await done("network", "rm", "shop");
  await done("config", "create", "site", "/etc/group");
  const { spec } = cluster.service(id)!;
  const { status, stderr } = await run("service", "rollback", "--to", "3", "web");
  t.is(status, 1);
  t.regex(
    oneLine(stderr),
    new RegExp(
      `^tsctl: cannot roll back service web to revision 3; that revision needs config site, network ${network}, which were removed`,
    ),
  );
  t.is(cluster.service(id)!.spec, spec);
  t.regex((await run("service", "rollback", "-d", "--to", "1", "web")).stderr, /changes the replicas from 0 to 1/);
  t.like(await run("service", "rollback", "--to", "0", "web"), { status: 2 });
});

test("a leader of Docker, which records no events, is named", async (t) => {
  const peer = await Peer.start();
  t.teardown(() => peer.stop());
  const description = { hostname: "old1", engine: { engineVersion: "28.5.2" } };
  peer.nodes = [
    Node.fromPartial({ id: nodeId(1), role: NodeRole.MANAGER, description, managerStatus: { leader: true } }),
  ];
  const { stderr } = await tsctl(peer, ...PAST);
  t.regex(
    oneLine(stderr),
    /^tsctl: warning: the latest events may be missing, because the leader, old1, runs Docker, which records no events\n/,
  );
});

const NOW_MS = Date.parse("2026-01-31T12:00:00Z");
const AUTHOR = { name: "alice", kind: "user", node: "host1" };
const IMAGE = "registry.example.com/shop/checkout-frontend";
const CHANGES = [{ field: "image", before: `${IMAGE}:1.4`, after: `${IMAGE}:1.5`, hidden: false }];

test("the table fits 80 columns, and loses nothing of a long change", (t) => {
  const revision = Revision.fromPartial({
    number: 7,
    time: timestampOf(NOW_MS - 7_200_000),
    author: AUTHOR,
    changes: CHANGES,
  });
  const lines = historyTable([revision], NOW_MS, 80).trimEnd().split("\n");
  t.true(lines.every(({ length }) => length <= 80));
  const at = lines[0]!.indexOf("CHANGES");
  t.is(
    lines
      .slice(1)
      .map((line) => line.slice(at))
      .join("")
      .replaceAll(" ", ""),
    `image:${IMAGE}:1.4→${IMAGE}:1.5`,
  );
});

test("on a screen, the author and the changes are below an event's line, and control characters stay text", (t) => {
  const about = {
    type: "service",
    action: "update",
    id: "abc",
    attributes: { name: "web" },
    time: timestampOf(NOW_MS),
  };
  const changes = [{ field: "label a", before: "", after: "\x1b[2J" }];
  const event = clusterEventOf(
    HistoryEvent.fromPartial({ ...about, message: "service web updated", author: AUTHOR, changes }),
  );
  t.deepEqual(eventText(event, { format: "table", template: undefined }, 80).split("\n"), [
    "2026-01-31T12:00:00.000Z service update abc (name=web)",
    "    service web updated by alice on host1",
    "    label a: \\x1b[2J (new)",
  ]);
});
