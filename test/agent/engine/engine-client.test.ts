import { createServer } from "node:http";
import { join } from "node:path";
import test from "ava";
import { EngineClient } from "../../../src/agent/engine/engine-client.js";
import { temporaryDirectory } from "../../temporary-directory.js";

test("the API version is renegotiated when an older engine takes over between two requests", async (t) => {
  const socketPath = join(temporaryDirectory(t), "engine.sock");
  let newest = "1.51";
  const server = createServer((request, response) => {
    const asked = /^\/v1\.(\d+)\//.exec(request.url ?? "")?.[1];
    if (asked !== undefined && Number(asked) > Number(newest.slice(2))) {
      const message = `client version 1.${asked} is too new. Maximum supported API version is ${newest}`;
      return response.writeHead(400, { "content-type": "application/json" }).end(JSON.stringify({ message }));
    }
    return response.writeHead(200, { "api-version": newest }).end(JSON.stringify({ asked }));
  });
  await new Promise<void>((resolve) => server.listen(socketPath, resolve));
  t.teardown(() => server.close());
  const client = new EngineClient(socketPath);
  t.teardown(() => client.close());
  t.deepEqual(await client.json({ path: "/info" }), { asked: "51" });
  newest = "1.41";
  t.deepEqual(await client.json({ path: "/info" }), { asked: "41" });
});
