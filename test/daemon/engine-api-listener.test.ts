/** Tests that the Engine API's thread starts with the first connection and ends without any, and that clients do not notice. */
import { mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import test from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { deadMountsIn } from "../../src/daemon/engine-api/dead-mounts.js";
import { EngineApiListener } from "../../src/daemon/engine-api/engine-api-listener.js";
import { listenForTasks, listenUnix, removeUnserved } from "../../src/daemon/engine-api/listening-socket.js";
import { temporaryDirectory } from "../temporary-directory.js";

const IDLE_MS = 60;

test("connections are answered while the thread that serves them begins, ends and begins again", async (t) => {
  t.timeout(60_000);
  const folder = temporaryDirectory(t);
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
  await t.throwsAsync(listenUnix(path, undefined), { message: /in use by another tswarmd/ });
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
  const held = connect(path);
  await until("the API's thread runs while a client is connected", () => listener.isServed);
  held.destroy();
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
  const path = join(temporaryDirectory(t), "docker.sock");
  writeFileSync(path, "mine");
  await t.throwsAsync(listenUnix(path, undefined), { message: /a file exists at that path/ });
  t.is(statSync(path).size, 4);
});

test("the socket replaces the package's empty file and the engine's empty folder, and may stay when it is closed", async (t) => {
  const folder = temporaryDirectory(t);
  const path = join(folder, "docker.sock");
  for (const make of [() => writeFileSync(path, ""), () => mkdirSync(path)]) {
    make();
    const socket = await listenUnix(path, undefined, () => true);
    await removeUnserved(path);
    socket.close();
    t.true(statSync(path).isSocket());
    await removeUnserved(path);
    t.deepEqual(readdirSync(folder), []);
  }
  mkdirSync(join(folder, "open"), { mode: 0o755 });
  const forTasks = await listenForTasks("task", join(folder, "open/full.sock"), () => false);
  t.is(statSync(join(folder, "open")).mode & 0o777, 0o700);
  forTasks.close();
  t.deepEqual(readdirSync(folder), []);
});

test("only mounts of a replaced socket count as dead, not those of a live one or of a namesake", (t) => {
  const sources = ["full", "read"].map((name) => ({ path: name, device: "0:25", root: `/a b/${name}.sock` }));
  const mountinfo = [
    "70 60 0:25 /a\\040b/read.sock//deleted /run/my\\040socket ro,relatime - tmpfs tmpfs rw",
    "71 60 0:25 /a\\040b/full.sock//deleted /run/docker.sock rw - tmpfs tmpfs rw",
    "72 60 0:25 /a\\040b/full.sock /live rw - tmpfs tmpfs rw",
    "73 60 0:99 /a\\040b/full.sock//deleted /namesake rw - tmpfs tmpfs rw",
  ];
  t.deepEqual(deadMountsIn(mountinfo.join("\n"), sources), [
    { source: "read", target: "/run/my socket", isReadOnly: true },
    { source: "full", target: "/run/docker.sock", isReadOnly: false },
  ]);
});
