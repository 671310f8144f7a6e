/** The step of the demo in which a site like README's example gets a release that answers only 500. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { reasons, sharesOf, shareTable, versionOf } from "./answers.js";
import { RequestStream } from "./request-stream.js";
import { CLIENTS, runningTasks, type Shop, tsctl } from "./shop.js";
import { SERVER } from "./workload.js";

const SITE = "shop.example.com";
const DEADLINE = "10s";
const REQUEST_PAUSE_MS = 20;

function composeFile({ workload }: Shop, version: string): string {
  const program = `command: ${JSON.stringify(SERVER)}\n    x-tswarm-process: true`;
  return `name: site
services:
  web:
    ${workload.noun === "container" ? "image: web:2" : program}
    environment: { VERSION: "${version}", TASK_NAME: web }
    deploy:
      replicas: 3
      labels:
        tswarm.http.host: ${SITE}
        tswarm.http.port: "80"
        tswarm.http.certificate: none  # these hosts reach no CA`;
}

export async function deployBrokenRelease(shop: Shop): Promise<void> {
  const { cluster, stage } = shop;
  stage.title("A broken release gets no visitors");
  const file = join(cluster.directory, "site.yaml");
  const unusedCa = `https://${cluster.host("client").address}/`;
  cluster.control(["ingress", "enable", "--email", `admin@${SITE}`, "--acme-directory", unusedCa]);
  stage.tell("The proxy now runs on every host. This site has no health check:");
  stage.say(composeFile(shop, "2"));
  writeFileSync(file, composeFile(shop, "2"));
  await tsctl(shop, ["up", "-f", file]);
  const streams = cluster.hosts.map(
    ({ address }, at) => new RequestStream(cluster, CLIENTS[at]!, `http://${address}/`, REQUEST_PAUSE_MS, [], SITE),
  );
  try {
    await cluster.until("the streams run", () => streams.every(({ results }) => results.length > 0));
    stage.tell('With VERSION: "broken", the server starts and listens, but answers only 500.');
    stage.tell(`A label gives it ${DEADLINE} to recover, instead of the usual 10 minutes.`);
    writeFileSync(file, `${composeFile(shop, "broken")}\n        tswarm.update.progress-deadline: ${DEADLINE}`);
    const words = ["up", "-f", file, "--quiet", "--rollback-on-failure"];
    const { status, stdout, stderr } = await cluster.outcomeMeanwhile(words);
    stage.command("", ["tsctl", ...words], stdout + stderr);
    stage.check(
      "the command fails, and three tasks run again",
      status === 1 && runningTasks(cluster, "site_web").length === 3,
    );
  } finally {
    await Promise.all(streams.map((stream) => stream.stop()));
  }
  stage.say(
    shareTable(
      "requests to",
      streams.map(({ results }, at) => [cluster.hosts[at]!.name, sharesOf(results, versionOf)]),
    ),
  );
  const all = streams.flatMap(({ results }) => results);
  stage.check(
    `version 2 answered all ${all.length} requests${reasons(streams.flatMap(({ failed }) => failed))}`,
    all.every((result) => versionOf(result) === "version 2"),
  );
  cluster.control(["stack", "rm", "--detach", "site"]);
  cluster.control(["ingress", "disable", "--force", "--detach"]);
}
