/** The step of the demo in which Docker's own command deploys a Compose file; tsctl does where there is no engine. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { areFair, readAnswers, sharesOf, shareTable } from "./answers.js";
import { askAsProcess } from "./services.js";
import { type Shop, showList, tsctl } from "./shop.js";
import { SERVER } from "./workload.js";

const STACK = "hello";

function composeFile(isContainer: boolean): string {
  // Docker 20.10 asks for the version.
  return `version: "3.8"
services:
  page:
${isContainer ? "    image: web:2" : `    command: ${JSON.stringify(SERVER)}\n    x-tswarm-process: true`}
    environment:
      TASK_NAME: "{{.Task.Name}}"
    ports:
      - "8090:80"
    deploy:
      replicas: 3
`;
}

export async function deployStack(shop: Shop): Promise<void> {
  const { cluster, stage, workload } = shop;
  const isContainer = workload.noun === "container";
  stage.title(isContainer ? "docker deploys a Compose file" : "A Compose file is a stack of processes");
  const file = join(cluster.directory, "compose.yaml");
  writeFileSync(file, composeFile(isContainer));
  stage.say(composeFile(isContainer).trimEnd());
  const words = ["--compose-file", file, STACK];
  if (isContainer) {
    await docker(shop, ["stack", "deploy", "--resolve-image", "never", ...words]);
    await showList(shop, ["stack", "services", STACK]);
  } else {
    await tsctl(shop, ["stack", "deploy", ...words]);
  }
  const isAnswered = () => cluster.hosts.every(({ address }) => areFair(ask(shop, address)));
  await cluster.until("every host answers for the stack", isAnswered);
  const shares = cluster.hosts.map(({ name, address }) => [name, ask(shop, address)] as const);
  stage.say(shareTable("requests to port 8090 of", shares));
  stage.check(
    "every host answers for all of its tasks",
    shares.every(([, one]) => areFair(one)),
  );
  if (isContainer) await docker(shop, ["stack", "rm", STACK]);
  else await tsctl(shop, ["stack", "rm", STACK]);
}

function ask({ cluster }: Shop, address: string): ReturnType<typeof sharesOf> {
  return sharesOf(readAnswers(cluster.run("client", askAsProcess(`http://${address}:8090/`))));
}

/** Runs Docker's client against tswarm, not against the engine. */
async function docker({ cluster, stage }: Shop, words: readonly string[]): Promise<void> {
  const { name } = cluster.hosts[0]!;
  const socket = localSockets(cluster.socketOf(name)).docker;
  const output = cluster.run(name, ["env", `DOCKER_HOST=unix://${socket}`, "docker", ...words]);
  stage.command(name, ["docker", ...words], output);
}
