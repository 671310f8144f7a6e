/** Compares the services of Compose files, object by object, with what the real docker client makes of the same files. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { loadStack } from "../../src/stacks/compose/load.js";
import { skipWithout } from "../skip-without.js";
import { PROJECT } from "../sources.js";
import { networkObject, payloadObject, serviceObject, withoutDefaults } from "./api-object.js";
import { deployByDocker, hasDockerClient, hasRecentClient, type JsonObject } from "./docker-client.js";

const FOLDER = join(PROJECT, "test/stacks/files/docker");
const ENV = { TAG: "1.27", EMPTY: "", DOMAIN: "example.org", REPLICAS: "3", DB_PASSWORD: "pa$$word", HOME: "/home/me" };

const hasClient = await hasDockerClient();
const withClient = hasClient ? test : test.skip;
const withRecentClient = (await hasRecentClient()) ? test : skipWithout("the client of Docker 28");

/** Files of one name and several numbers, such as `shop.1.yml` and `shop.2.yml`, are merged. */
const groups = new Map<string, string[]>();
for (const file of readdirSync(FOLDER).sort()) {
  const [name = ""] = file.split(".");
  if (file.endsWith(".yml")) groups.set(name, [...(groups.get(name) ?? []), file]);
}

for (const [name, files] of groups) {
  const compare: ReturnType<typeof skipWithout> = name === "recent" ? withRecentClient : withClient;
  compare(`${files.join(" and ")}: the same objects as docker stack deploy`, async (t) => {
    t.timeout(120_000);
    const paths = files.map((file) => join(FOLDER, file));
    const sent = await deployByDocker("shop", paths, ENV);
    const stack = loadStack({
      name: "shop",
      files: paths,
      env: ENV,
      directory: FOLDER,
      readFile: (path) => readFileSync(path),
    });
    const services = stack.services.map(({ spec }) => withSortedPorts(serviceObject(spec)));
    t.deepEqual(byName(services), byName([...sent.services.values()].map(withSortedPorts)));
    t.deepEqual(byName(stack.networks.map(networkObject)), byName([...sent.networks.values()]));
    t.deepEqual(byName(stack.secrets.map(payloadObject)), byName([...sent.secrets.values()]));
    t.deepEqual(byName(stack.configs.map(payloadObject)), byName([...sent.configs.values()]));
  });
}

/** Puts ports in one order, since Docker leaves that of ports without a published one to chance. */
function withSortedPorts(service: JsonObject): JsonObject {
  const ports = [...(service.EndpointSpec?.Ports ?? [])] as JsonObject[];
  const keyOf = (port: JsonObject) => [port.PublishedPort ?? 0, port.TargetPort, port.Protocol ?? "tcp"].join();
  ports.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  return { ...service, EndpointSpec: { ...service.EndpointSpec, Ports: ports } };
}

function byName(objects: readonly JsonObject[]): Record<string, unknown> {
  return Object.fromEntries(objects.map((one) => [one.Name, withoutDefaults(one)]));
}
