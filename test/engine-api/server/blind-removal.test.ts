/** Tests that the Docker API deletes no volume and no image while nobody can say whether a service needs it. */
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { openConnection } from "../../../src/client/open-connection.js";
import { EngineProxy } from "../../../src/engine-api/server/engine-proxy.js";
import { imagePruneRoute } from "../../../src/engine-api/server/image-prune.js";
import { volumeRoutes } from "../../../src/engine-api/server/volumes/routes.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { serve } from "./served.js";

/** Serves the API of a node whose daemon is away. Its engine has one volume and one image, which any write deletes. */
async function withoutDaemon(t: ExecutionContext) {
  const folder = temporaryDirectory(t);
  const stored = new Set(["volume", "image"]);
  const server = createServer(({ method, url }, response) => {
    const isImage = url!.includes("/images/");
    if (method !== "GET") stored.delete(isImage ? "image" : "volume");
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify(isImage ? [{ RepoTags: ["web:1"] }] : { Volumes: [{ Name: "data" }] }));
  });
  await once(server.listen(join(folder, "engine.sock")), "listening");
  const node = openConnection({ kind: "unix", path: join(folder, "absent.sock") }, { timeoutMs: 60_000 });
  t.teardown(() => {
    node.close();
    server.closeAllConnections();
    server.close();
  });
  const engine = new EngineProxy(join(folder, "engine.sock"));
  const routes = [...volumeRoutes(engine, () => node, t.log), imagePruneRoute(engine, () => node)];
  return { stored, ask: (await serve(t, routes)).ask };
}

const dangling = (value: boolean) => new URLSearchParams({ filters: JSON.stringify({ dangling: [String(value)] }) });

for (const [command, method, path, status, left] of [
  ["volume rm", "DELETE", "/volumes/data", 503, ["volume", "image"]],
  ["volume prune", "POST", "/volumes/prune", 503, ["volume", "image"]],
  ["volume ls --filter dangling=true", "GET", `/volumes?${dangling(true)}`, 503, ["volume", "image"]],
  ["image prune --all", "POST", `/images/prune?${dangling(false)}`, 503, ["volume", "image"]],
  ["volume rm --force", "DELETE", "/volumes/data?force=1", 204, ["image"]],
] as const) {
  test(`docker ${command} ${status === 503 ? "is refused" : "works"} while the cluster cannot be asked`, async (t) => {
    const { stored, ask } = await withoutDaemon(t);
    const answer = await ask(method, `/v1.44${path}`);
    t.deepEqual([answer.status, [...stored]], [status, [...left]], answer.text);
    if (status === 503) t.regex(answer.text, /need/);
  });
}
