import { statSync } from "node:fs";
import { join } from "node:path";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import test from "ava";
import { bindPrivately } from "../../src/rpc/private-socket.js";
import { temporaryDirectory } from "../temporary-directory.js";

test("sockets that are bound at the same time are all private, and the umask is restored", async (t) => {
  const folder = temporaryDirectory(t);
  const before = process.umask(0o022);
  const bound = ["one", "two"].map(async (name) => {
    const server = new Server();
    t.teardown(() => server.forceShutdown());
    await bindPrivately(server, join(folder, name), ServerCredentials.createInsecure());
    return statSync(join(folder, name)).mode & 0o777;
  });
  t.deepEqual(await Promise.all(bound), [0o700, 0o700]);
  t.is(process.umask(before), 0o022);
});
