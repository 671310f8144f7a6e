/** The step of the demo in which a service keeps the rows in its volume through an update, and through a drain of its node. */
import { runningTasks, type Shop, showList, tsctl } from "./shop.js";

const PORT = 8100;
const NO_ANSWER = "no answer";
/** Prints the response to a request, which is a POST when it has a body. The demo's set-up installs no curl. */
const REQUEST = `const [url, body] = process.argv.slice(1);
fetch(url, { ...(body && { method: "POST", body }), signal: AbortSignal.timeout(5000) })
  .then((response) => response.text())
  .then((text) => process.stdout.write(text), () => process.stdout.write("${NO_ANSWER}"));`;

export async function keepRows(shop: Shop): Promise<void> {
  const { cluster, stage, workload } = shop;
  const nodeOfRows = () => runningTasks(cluster, "rows")[0]!.node;
  stage.title("A service stays with its volume");
  await tsctl(shop, [
    "service",
    "create",
    "--name",
    "rows",
    "--publish",
    `${PORT}:80`,
    "--update-monitor",
    "1s",
    ...workload.rows,
  ]);
  const first = nodeOfRows();
  const rows = [`apples, stored on ${first}`, "pears, stored after the update"];
  await add(shop, rows[0]!);
  await tsctl(shop, ["service", "update", "--env-add", "VERSION=2", "rows"]);
  stage.check(`the new ${workload.noun} runs on ${first} again`, nodeOfRows() === first);
  await add(shop, rows[1]!);

  stage.title(`${first} is drained, and the volume moves`);
  await tsctl(shop, ["node", "update", "--availability", "drain", "--move-volumes", first]);
  await showList(shop, ["volume", "ls"]);
  stage.check(`the service runs on ${nodeOfRows()} now`, nodeOfRows() !== first);
  const answers: string[] = [];
  for (const { address } of cluster.hosts) {
    answers.push(await read(shop, address));
    stage.command("client", ["curl", urlOf(address)], answers.at(-1)!);
  }
  stage.check(
    "every host answers with all rows",
    answers.every((answer) => answer === rows.map((row) => `${row}\n`).join("")),
  );
  await tsctl(shop, ["node", "update", "--availability", "active", first]);
}

async function add(shop: Shop, row: string): Promise<void> {
  const { address } = shop.cluster.hosts[0]!;
  await read(shop, address);
  shop.stage.command("client", ["curl", "--data", row, urlOf(address)], request(shop, address, row));
}

/** A task counts as running a moment before its program listens, so this waits for an answer. */
async function read(shop: Shop, address: string): Promise<string> {
  let answer = NO_ANSWER;
  await shop.cluster.until(`${urlOf(address)} answers`, () => {
    answer = request(shop, address);
    return answer !== NO_ANSWER;
  });
  return answer;
}

function request({ cluster }: Shop, address: string, ...body: readonly string[]): string {
  return cluster.run("client", [process.execPath, "--eval", REQUEST, urlOf(address), ...body]);
}

function urlOf(address: string): string {
  return `http://${address}:${PORT}/`;
}
