/** Sends the requests of the docker client, in its order, to the real routes of the Engine API. */
import { readFileSync } from "node:fs";
import { ApiError } from "../../src/engine-api/route.js";
import { serviceSpec } from "../../src/engine-api/swarm/convert/service-spec.js";
import { swarmRoutes } from "../../src/engine-api/swarm/routes.js";
import type { Connection } from "../../src/operations/connection.js";
import { loadStack } from "../../src/stacks/compose/load.js";
import { SeededRandom } from "../simulation/random.js";
import type { JsonObject } from "../stacks/docker-client.js";

const VERSION = 50;

type Send = (route: string, id?: string, body?: unknown, query?: Record<string, string>) => Promise<JsonObject>;

/** Removes the key that docker ignores. */
function withoutSidecars(file: Buffer): Buffer {
  return Buffer.from(file.toString().replace(',"network_mode":"service:vpn"', ""));
}

/** Runs `docker stack deploy` or `docker service rm`. @returns the exit status */
export async function runDocker(
  manager: Connection,
  words: readonly string[],
  print: (text: string) => void,
): Promise<number> {
  const routes = swarmRoutes({ manager: () => manager, node: () => manager });
  const headers = { "user-agent": "Docker-Client/28.2.2 (linux)" };
  const common = { version: VERSION, headers, connection: {}, signal: new AbortController().signal };
  const send: Send = async (route, id = "", body = {}, query = {}) => {
    const json = async (): Promise<unknown> => JSON.parse(JSON.stringify(body));
    const { handle } = routes.find(({ method, path }) => `${method} ${path}` === route)!;
    const reply: JsonObject = await handle({ ...common, params: { id }, query: new URLSearchParams(query), json });
    return reply.json ? JSON.parse(reply.json) : reply.body;
  };
  try {
    await (words[0] === "stack" ? deploy(send, words, print) : send("DELETE /services/{id}", words.at(-1)));
    return 0;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    print(`Error response from daemon: ${error.message}\n`);
    return 1;
  }
}

async function deploy(send: Send, words: readonly string[], print: (text: string) => void): Promise<void> {
  const [file, name] = words.slice(-2) as [string, string];
  const readFile = (path: string): Buffer => withoutSidecars(readFileSync(path));
  const stack = loadStack({ name, files: [file], env: {}, directory: "/", readFile });
  const filters = JSON.stringify({ label: [`com.docker.stack.namespace=${name}`] });
  const list = async (kind: string) => (await send(`GET /${kind}`, "", {}, { filters })) as JsonObject[];
  const update = (kind: string, { ID, Version }: JsonObject, body: object) =>
    send(`POST /${kind}/{id}/update`, ID, body, { version: String(Version.Index) });
  const specs = stack.services.map(({ spec }) => serviceSpec.encode(spec, VERSION) as JsonObject);
  for (const { ID, Spec } of words.includes("--prune") ? await list("services") : []) {
    if (specs.some(({ Name }) => Name === Spec.Name)) continue;
    // docker goes on, and ends with status 0.
    await send("DELETE /services/{id}", ID).catch((error: Error) =>
      print(`Failed to remove service ${ID}: ${error.message}\n`),
    );
  }
  const networks = await list("networks");
  for (const { annotations } of stack.networks) {
    const body = { Name: annotations!.name, Labels: annotations!.labels, Driver: "overlay" };
    if (!networks.some(({ Name }) => Name === body.Name)) await send("POST /networks/create", "", body);
  }
  const ids = new Map<string, string>();
  for (const kind of ["secrets", "configs"] as const) {
    for (const { annotations, data } of stack[kind]) {
      const body = { Name: annotations!.name, Labels: annotations!.labels, Data: data.toString("base64") };
      const live = (await list(kind)).find(({ Spec }) => Spec.Name === body.Name);
      if (live) await update(kind, live, body);
      ids.set(body.Name, (live ?? (await send(`POST /${kind}/create`, "", body))).ID);
    }
  }
  const services = await list("services");
  // docker takes the services from a map, in any order.
  const random = new SeededRandom(Math.floor(Date.now()));
  while (specs.length > 0) {
    const spec = specs.splice(random.int(specs.length), 1)[0]!;
    for (const config of spec.TaskTemplate.ContainerSpec.Configs ?? []) config.ConfigID = ids.get(config.ConfigName);
    const live = services.find(({ Spec }) => Spec.Name === spec.Name);
    spec.TaskTemplate.ForceUpdate = live?.Spec.TaskTemplate.ForceUpdate;
    // It drops the warnings about a service that it creates.
    if (!live) await send("POST /services/create", "", spec);
    else for (const warning of (await update("services", live, spec)).Warnings ?? []) print(`${warning}\n`);
  }
}
