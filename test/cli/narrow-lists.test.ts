/** Tests the lists on a screen of 80 columns, and that a pipe still gets all of them. */
import { runTsctl } from "../../scripts/fabric/tsctl.js";
import { imageCell } from "../../src/cli/render/image-cell.js";
import { renderTable } from "../../src/cli/render/table.js";
import { processService, taskOf } from "./fixtures.js";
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

for (const line of ["service ls", `service ps ${NAME}`, "task ls"]) {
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

test("names that do not fit keep the ends in which they differ", (t) => {
  const names = ["emails", "reports"].map((end) => `my-company-webshop_background-worker-${end}`);
  const table = renderTable([{ title: "NAME", value: (name: string) => name }], names, { columns: 14 });
  t.is(table, "NAME\nmy-c…er-emails\nmy-c…r-reports\n");
});

test("an image that has lost its beginning keeps its end", (t) => {
  const image = "registry.example/team/shop_web:latest";
  const columns = [
    { title: "NAME", value: () => NAME },
    { title: "IMAGE", value: () => image, narrow: (_: unknown, cells: number) => imageCell(image, cells) },
  ];
  t.regex(renderTable(columns, [0], { columns: 26 }), / …\S+:latest\n$/);
});
