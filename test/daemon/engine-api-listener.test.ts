/** Tests that the Engine API's thread starts with the first connection and ends without any, and that clients do not notice. */
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import test from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { EngineApiListener } from "../../src/daemon/engine-api/engine-api-listener.js";
import { listenUnix } from "../../src/daemon/engine-api/listening-socket.js";

const IDLE_MS = 60;

test("connections are answered while the thread that serves them begins, ends and begins again", async (t) => {
  t.timeout(60_000);
  const folder = mkdtempSync(join(tmpdir(), "tswarm-door-"));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const path = join(folder, "docker.sock");
  const nowhere = join(folder, "nowhere.sock");
  const listener = new EngineApiListener({
    sockets: [await listenUnix(path, process.getgid!())],
    controlSocket: nowhere,
    nodeSocket: nowhere,
    engineSocket: undefined,
    managerUid: undefined,
    tls: undefined,
    idleMs: IDLE_MS,
    log: (line) => t.log(line),
  });
  let closed: Promise<void> | undefined;
  const close = () => {
    closed ??= listener.close();
    return closed;
  };
  t.teardown(close);
  t.false(listener.isServed);
  t.is(statSync(path).mode & 0o777, 0o660);
  await t.throwsAsync(listenUnix(path, undefined), { message: /another tswarmd listens there/ });
  const ask = () =>
    new Promise<number>((resolve, reject) => {
      const call = request({ socketPath: path, path: "/_ping", agent: false }, (answer) => {
        answer.resume().once("end", () => resolve(answer.statusCode!));
      });
      call.on("error", reject).end();
    });
  t.deepEqual(
    await Promise.all(Array.from({ length: 20 }, ask)),
    Array.from({ length: 20 }, () => 200),
  );
  t.true(listener.isServed);
  for (let at = 0; at < 12; at++) {
    // Some of these requests arrive just as the thread exits.
    await wait(IDLE_MS - 6 + at);
    t.is(await ask(), 200);
  }
  await until("the API's thread ends", () => !listener.isServed);
  t.is(await ask(), 200);
  await close();
  t.deepEqual(readdirSync(folder), []);
});

test("a file in the place of the socket is not removed", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "tswarm-door-"));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const path = join(folder, "docker.sock");
  writeFileSync(path, "mine");
  await t.throwsAsync(listenUnix(path, undefined), { message: /a file is in its place/ });
  t.is(statSync(path).size, 4);
});
