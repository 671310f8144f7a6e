/** The steps of the demo in which services are created and called: from outside by a published port on every host, from inside by name. */
import { join } from "node:path";
import { areFair, clientOf, type RequestResult, readAnswers, type Shares, sharesOf, shareTable } from "./answers.js";
import { runningTasks, type Shop, showList, showOverview, tsctl } from "./shop.js";
import { PROGRAMS, SERVER } from "./workload.js";

const REQUESTS = 30;
const NAME = ["--env", "TASK_NAME={{.Task.Name}}"];

export async function createServices(shop: Shop): Promise<void> {
  const { stage, workload } = shop;
  const isContainer = workload.noun === "container";
  stage.title(isContainer ? "A service of containers, and one of plain processes" : "Two services, on one network");
  await tsctl(shop, ["network", "create", "shop"]);
  await tsctl(shop, [
    ...["service", "create", "--name", "web", "--replicas", "3", "--network", "shop", "--publish", "8080:80"],
    ...["--restart-delay", "1s", "--update-monitor", "1s", ...NAME, ...workload.first],
  ]);
  await tsctl(shop, ["service", "create", "--name", "stock", "--network", "shop", ...NAME, "--", ...SERVER]);
  await tsctl(shop, ["service", "create", "--name", "cart", "--network", "shop", ...workload.client]);
  await showList(shop, ["service", "ls"]);
  await showList(shop, ["service", "ps", "web"]);
  if (isContainer) showEngine(shop);
}

/** Shows that `docker ps` lists the tasks' containers, as in any swarm. */
function showEngine({ cluster, stage }: Shop): void {
  const [task] = runningTasks(cluster, "web");
  const command = ["docker", "ps", "--format", "table {{.Names}}\\t{{.Image}}\\t{{.Status}}"];
  stage.command(task!.node, command, cluster.run(task!.node, ["env", dockerHost(cluster, task!.node), ...command]));
}

export function dockerHost(cluster: Shop["cluster"], host: string): string {
  return `DOCKER_HOST=unix://${cluster.engines.of(host).socket}`;
}

export function askEveryHost({ cluster, stage, workload }: Shop): void {
  stage.title("Port 8080 of every host answers");
  const client = cluster.host("client");
  const asked = cluster.hosts.map(({ address }) => {
    const url = `http://${address}:8080/`;
    return { url, results: readAnswers(cluster.run("client", askAsProcess(url))) };
  });
  stage.say(
    shareTable(
      `${REQUESTS} requests to`,
      asked.map(({ url, results }) => [url, sharesOf(results)]),
    ),
  );
  stage.check(
    `no request failed, and each ${workload.noun} had its share`,
    asked.every(({ results }) => areFair(sharesOf(results))),
  );
  stage.check(
    `each ${workload.noun} sees the client's own address, ${client.address}`,
    asked.every(({ results }) => results.every((result) => clientOf(result) === client.address)),
  );
}

export async function askByName(shop: Shop): Promise<void> {
  const { stage, workload } = shop;
  const isContainer = workload.noun === "container";
  stage.title(isContainer ? "Containers and processes reach each other by name" : "Services reach each other by name");
  const ask = isContainer ? askAsContainer : askAsProcess;
  if (isContainer) {
    await tsctl(shop, ["exec", "cart.1", "wget", "-q", "-O", "-", "http://web/"]);
    await tsctl(shop, ["exec", "cart.1", "wget", "-q", "-O", "-", "http://stock/"]);
  }
  const asked = [
    { title: "cart → http://web/", task: "cart.1", command: ask("http://web/") },
    { title: "cart → http://stock/", task: "cart.1", command: ask("http://stock/") },
    { title: "stock → http://web/", task: "stock.1", command: askAsProcess("http://web/") },
  ];
  const rows: (readonly [string, Shares])[] = [];
  for (const { title, task, command } of asked) {
    const text = await shop.cluster.controlMeanwhile(["exec", task, ...command], undefined, shop.signal);
    rows.push([title, sharesOf(command[0] === "sh" ? readLines(text) : readAnswers(text))]);
  }
  stage.say(shareTable(`${REQUESTS} requests`, rows));
  const [web, stock, back] = rows.map(([, shares]) => shares);
  stage.check("requests to http://web/ spread over the three", areFair(web!) && areFair(back!));
  stage.check(`a ${workload.noun} reaches a process`, stock!.get("stock.1") === REQUESTS);
}

export async function inspectWeb(shop: Shop): Promise<void> {
  shop.stage.title("One screen shows how web is reached");
  const { stdout } = await showOverview(shop, "web");
  shop.stage.check("tsctl finds web reachable on every node", stdout.startsWith("web is reachable on all 3 nodes.\n"));
}

function askAsContainer(url: string): readonly string[] {
  return ["sh", "-c", `for i in $(seq ${REQUESTS}); do wget -q -O - ${url} || echo; done`];
}

export function askAsProcess(url: string): readonly string[] {
  return [process.execPath, join(PROGRAMS, "requests.mjs"), url, String(REQUESTS)];
}

/** Parses one response per line. An empty line stands for a request without a response. */
function readLines(text: string): readonly RequestResult[] {
  const lines = text.trimEnd().split("\n");
  return lines.map((line) => ({ started: 0, ended: 0, ...(line === "" ? { error: "no answer" } : { answer: line }) }));
}
