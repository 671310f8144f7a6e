/** Tests the lists on a screen of 80 columns, and that a pipe still gets all of them. */
import { runTsctl } from "../../scripts/fabric/tsctl.js";
import { Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { narrowImage } from "../../src/cli/render/image-cell.js";
import { renderTable } from "../../src/cli/render/table.js";
import { id, processService, taskOf } from "./fixtures.js";
import type { Peer } from "./peer.js";
import { test } from "./shop.js";

const NAME = "reader_notification-worker-europe";

async function list(peer: Peer, line: string, columns?: number): Promise<string> {
  const published = processService(NAME, 1);
  const service = { ...published, endpoint: undefined, spec: { ...published.spec!, endpoint: undefined } };
  peer.services = [service];
  peer.tasks = () => [taskOf(service, 1)];
  const env = { SWARM_SOCKET: peer.socket };
  return (await runTsctl({ args: line.split(" "), env, ...(columns && { columns }) })).stdout;
}

for (const line of [`service ps ${NAME}`, "task ls"]) {
  test(`${line} leaves out an empty column instead of cutting a name`, async (t) => {
    const narrow = await list(t.context.peer, line, 80);
    t.true(narrow.includes(NAME), narrow);
    t.notRegex(narrow, /PORTS/);
    t.regex(await list(t.context.peer, line), /PORTS/);
  });
}

test("lists fit 80 columns", async (t) => {
  for (const line of ["service ls", "task ls", "node ls", "node ps", "network ls", "volume ls", "secret ls"]) {
    const text = await list(t.context.peer, line, 80);
    t.not(text, "", line);
    t.notRegex(text, /^.{81}/m, line);
  }
});

test("service ls keeps PORTS, even when no port is published", async (t) => {
  t.regex(await list(t.context.peer, "service ls", 80), new RegExp(`PORTS\\n.*${NAME} `));
});

const IMAGE = `registry.example.com/acme/platform/web:2026.01.5@sha256:${"a".repeat(64)}`;
const ERROR = "starting container failed: error mounting /srv/shop/uploads to /app/uploads: no such file or directory";

/** Runs a command on a screen of 80 columns against a service with a long name and image, three ports and a failure. */
async function onScreen(peer: Peer, line: string): Promise<string[]> {
  const plain = processService("webshop_storefront", 1);
  const ports = [80, 443, 9090].map((port) => ({ publishedPort: port, targetPort: port }));
  const spec = { ...plain.spec, task: { runtime: { $case: "container", value: { image: IMAGE } } as const } };
  const service = Service.fromPartial({ ...plain, spec, endpoint: { ports } });
  const failure = { id: id("told"), desiredState: TaskState.SHUTDOWN, err: ERROR };
  peer.services = [service];
  peer.tasks = () => [taskOf(service, 1), taskOf(service, 1, TaskState.FAILED, failure)];
  const { stdout } = await runTsctl({ args: line.split(" "), env: { SWARM_SOCKET: peer.socket }, columns: 80 });
  return stdout.trimEnd().split("\n");
}

test("service ls shows the name, the image's tag and every port", async (t) => {
  t.deepEqual(await onScreen(t.context.peer, "service ls"), [
    "NAME                MODE        REPLICAS  RUNS             PORTS",
    "webshop_storefront  replicated  1/1       …/web:2026.01.5  *:80->80/tcp,",
    "                                                           *:443->443/tcp,",
    "                                                           *:9090->9090/tcp",
  ]);
  const [heading, row, ...more] = await onScreen(t.context.peer, "service ls --no-trunc");
  t.regex(heading!, /^ID +NAME +MODE +REPLICAS +RUNS +PORTS$/);
  t.true(row!.includes(IMAGE));
  t.deepEqual(more, []);
});

test("service ps shows the whole error of a task below its row", async (t) => {
  const lines = await onScreen(t.context.peer, "service ps webshop_storefront");
  t.regex(lines[2]!, /\\_ webshop_storefront\.1 .* Failed /);
  t.deepEqual(lines.slice(3), [
    "    ERROR: starting container failed: error mounting /srv/shop/uploads to",
    "    /app/uploads: no such file or directory",
  ]);
  t.notRegex(lines.join("\n"), /^.{81}|…/m);
});

test("node ls keeps its headings whole", async (t) => {
  const lines = await onScreen(t.context.peer, "node ls");
  t.regex(lines[0]!, /^ID +HOSTNAME +STATUS +AVAILABILITY +MANAGER STATUS +ADDRESS\b/);
  t.notRegex(lines.join("\n"), /^.{81}|…/m);
});

test("names stay whole, even if the screen is narrower than they are", (t) => {
  const names = ["emails", "reports"].map((end) => `my-company-webshop_background-worker-${end}`);
  const table = renderTable([{ title: "NAME", value: (name: string) => name }], names, { columns: 14 });
  t.is(table, `NAME\n${names.join("\n")}\n`);
});

test("an image loses its digest, its registry and its folders, but keeps its name and tag", (t) => {
  t.is(narrowImage(IMAGE, 50), "registry.example.com/acme/platform/web:2026.01.5");
  t.is(narrowImage(IMAGE, 30), "…/acme/platform/web:2026.01.5");
  t.is(narrowImage(IMAGE, 5), "…/web:2026.01.5");
});
