/** Tests that a context with a certificate outlasts the address that it was created with, against real managers. */

import { once } from "node:events";
import { lstatSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Context } from "../../src/cli/context/contexts.js";
import { learnedOf } from "../../src/cli/context/learned.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { ManualClock } from "../manager/manual-clock.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { execute } from "./run.js";

/** Opens another address of a manager, which can be closed. */
async function door(t: ExecutionContext, cluster: TestCluster) {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    const manager = connect(cluster.manager.remotePort!, "127.0.0.1");
    sockets.push(socket, manager);
    for (const one of [socket, manager]) one.on("error", () => undefined);
    socket.pipe(manager).pipe(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const close = () => {
    server.close();
    for (const one of sockets) one.destroy();
  };
  t.teardown(close);
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, close, sockets };
}

async function person(t: ExecutionContext, flags = "", ageMs = 60_000) {
  const cluster = await TestCluster.start(t, 1, { clock: new ManualClock(Date.now() - ageMs) });
  const folder = temporaryDirectory(t);
  const file = join(folder, "contexts.json");
  const tsctl = (line: string) => execute(line.split(/ +/), { TSWARM_CONFIG: folder });
  const issue = async (name: string, more = "") => {
    const made = await tsctl(
      `-s ${cluster.socket} cluster client-certificate ${more} -o ${folder}/${name}.pem ${name}`,
    );
    t.is(made.status, 0, made.stderr);
    return `${folder}/${name}.pem`;
  };
  const typed = await door(t, cluster);
  await tsctl(`context create shop -s ${typed.address} --certificate ${await issue("anna", flags)}`);
  await tsctl("context use shop");
  const saved = (): Context => JSON.parse(readFileSync(file, "utf8")).contexts.shop;
  const edit = (change: Partial<Context>) =>
    writeFileSync(file, JSON.stringify({ current: "shop", contexts: { shop: { ...saved(), ...change } } }));
  return { cluster, file, tsctl, issue, typed, saved, edit, own: `127.0.0.1:${cluster.manager.remotePort}` };
}

for (const flags of ["", "--read-only", "--stack shop"]) {
  test(`a context learns the managers, and uses them when its address is gone: ${flags || "full access"}`, async (t) => {
    const { tsctl, typed, saved, own } = await person(t, flags);
    const before = saved();
    t.like(await tsctl("service ls"), { status: 0, stderr: "" });
    t.deepEqual(saved(), { ...before, learned: [own] }, "the other keys are unchanged");
    t.regex((await tsctl("context ls")).stdout, new RegExp(`^shop \\* +${typed.address} +${own}$`, "m"));

    typed.sockets.length = 0;
    t.like(await tsctl("service ls"), { status: 0, stderr: "" });
    t.not(typed.sockets.length, 0, "the typed address comes first");

    typed.close();
    const stderr = `tsctl: continuing with the manager ${own}, because tsctl cannot use the host ${typed.address}: connection refused\n`;
    t.like(await tsctl("service ls"), { status: 0, stderr });
  });
}

test("a learned address that now belongs to another cluster is not used, and is forgotten", async (t) => {
  const { cluster, tsctl, typed, saved, edit, own } = await person(t);
  const other = await door(t, await TestCluster.start(t, 0, { clock: new ManualClock(Date.now() - 60_000) }));
  typed.close();
  edit({ learned: [other.address] });
  const { status, stderr } = await tsctl("service ls");
  t.is(status, 1);
  t.regex(oneLine(stderr), new RegExp(`^tsctl: no manager answers; .*; ${other.address}: .*certificate`));
  t.regex(stderr, /\n {2}If the managers have moved: +tsctl context update shop -s HOST:PORT\n$/);

  edit({ socket: (await door(t, cluster)).address });
  t.is((await tsctl("service ls")).status, 0);
  t.deepEqual(saved().learned, [own]);
});

test("a file that is a link stays one", async (t) => {
  const { file, tsctl } = await person(t);
  renameSync(file, `${file}.real`);
  symlinkSync(`${file}.real`, file);
  t.like(await tsctl("service ls"), { status: 0, stderr: "" });
  t.true(lstatSync(file).isSymbolicLink());
});

test("context update replaces the addresses or the certificate, and keeps the other", async (t) => {
  const { cluster, tsctl, issue, typed, saved, own } = await person(t);
  await tsctl("service ls");
  const renewed = await issue("anna2");
  t.like(await tsctl(`context update shop --certificate ${renewed}`), { status: 0, stdout: "shop\n" });
  const certificate = readFileSync(renewed, "utf8");
  t.deepEqual(saved(), { socket: typed.address, certificate, learned: [own] });

  const next = await door(t, cluster);
  await tsctl(`context update shop -s ${typed.address},${next.address}`);
  t.deepEqual(saved(), { socket: typed.address, fallbacks: [next.address], certificate });
  await tsctl(`context update shop -s ${next.address}`);
  t.deepEqual(saved(), { socket: next.address, certificate });
  t.like(await tsctl("service ls"), { status: 0, stderr: "" });

  await tsctl(`context create local -s ${cluster.socket}`);
  const before = saved();
  for (const [line, expected] of [
    ["shop", /nothing to change/],
    [`nope -s ${own}`, /context nope not found/],
    [`default -s ${own}`, /default context cannot be changed/],
    ["shop -s nonsense", /neither a socket path/],
    [`shop -s ${cluster.socket}`, /would lose its certificate/],
    [`local -s ${own}`, /--certificate is required/],
    [`local --certificate ${renewed}`, /--certificate is only for HOST:PORT/],
  ] as const) {
    const { status, stderr } = await tsctl(`context update ${line}`);
    t.is(status, 2, line);
    t.regex(stderr, expected, line);
  }
  t.deepEqual(saved(), before);
});

test("a caller without a valid certificate is told how to get one", async (t) => {
  const { tsctl, own } = await person(t, "--expiry 1h", 2 * 3_600_000);
  for (const line of ["node ls", "service rm web"]) {
    const { status, stderr } = await tsctl(`-s ${own} ${line}`);
    t.is(status, 1);
    t.regex(
      oneLine(stderr),
      /no client certificates in request; a connection to a manager over TCP needs a client certificate; .* with --certificate\n$/,
    );
  }
  const expired = await tsctl("node ls");
  t.is(expired.status, 1);
  t.regex(expired.stderr, /^tsctl: the client certificate expired at /);
  t.regex(expired.stderr, /\n {2}Then here: +tsctl context update shop --certificate NAME\.pem\n$/);
});

const REMOTE = { socket: "a:2377", certificate: "PEM" };
for (const [title, context, expected] of [
  ["typed ones are not repeated", { ...REMOTE, socket: "tcp://a:2377", learned: ["b:1", "a:2377", "b:1"] }, ["b:1"]],
  ["IPv6", { ...REMOTE, learned: ["[fd00::1]:2377"] }, ["[fd00::1]:2377"]],
  ["only HOST:PORT", { ...REMOTE, learned: ["ssh://b", "/x", "b:1,c:1", "b", 7, "0.0.0.0:1", "[::]:1"] }, []],
  ["no list", { ...REMOTE, learned: "b:1" }, []],
  ["at most seven", { ...REMOTE, learned: [..."123456789"].map((n) => `b:${n}`) }, [..."1234567"].map((n) => `b:${n}`)],
  ["none without a certificate", { socket: "a:2377", learned: ["b:1"] }, []],
  ["none over SSH", { ...REMOTE, socket: "ssh://a", learned: ["b:1"] }, []],
  ["none for a local socket", { ...REMOTE, socket: "/x", learned: ["b:1"] }, []],
] as const) {
  test(`learned addresses: ${title}`, (t) => {
    t.deepEqual(learnedOf(context as Context), expected);
  });
}
