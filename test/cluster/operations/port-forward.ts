/** Tests `tsctl port-forward` with real daemons and engines. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import type { ExecutionContext } from "ava";
import { portOf } from "../../../netns/sockets.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { seededContent } from "../../chance.js";
import { rounds } from "../../soak.js";
import { running } from "../with-cluster.js";
import { cluster, entry, ON_HOST2, PLAIN, part, tsctl } from "./shared-cluster.js";

const CONTROL = resolve(import.meta.dirname, "../../../src/cli/main.js");
/** Port 1 answers after the client's end, 2 ends first and goes on reading, 3 resets, 4 sends without an end, and 5 tells what 2 and 4 have counted. */
const SERVER = `const serve = (port, host, accept) =>
  require("net").createServer({ allowHalfOpen: true }, (one) => accept(one.on("error", () => {}))).listen(port, host);
let count = () => 0;
serve(7001, "127.0.0.1", async (one) => {
  const parts = [];
  one.on("data", (part) => parts.push(part)).on("end", () => one.end(Buffer.concat([Buffer.from(process.env.TASK), ...parts])));
});
serve(7002, "::1", (one) => { one.end("bye").resume(); count = () => one.bytesRead; });
serve(7003, "0.0.0.0", (one) => one.on("data", () => one.resetAndDestroy()));
serve(7004, "0.0.0.0", (one) => { const more = () => one.write(Buffer.alloc(65536), (error) => error || more()); more(); count = () => one.bytesWritten; });
serve(7005, "0.0.0.0", (one) => one.end(String(count())).resume());`;

const open = (port: number, host = "127.0.0.1") => connect({ host, port, allowHalfOpen: true });
const ask = async (port: number, text = "", host?: string) => (await buffer(open(port, host).end(text))).toString();

async function forward(t: ExecutionContext, target: string, ...remotes: readonly number[]) {
  const args = ["-s", cluster.socketOf(entry), "port-forward", target, ...remotes.map((port) => `:${port}`)];
  const child = spawn(process.execPath, [CONTROL, ...args]);
  t.teardown(() => void child.kill());
  let text = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (part) => (text += part));
  const prints = (wanted: RegExp) => cluster.until(`it prints ${wanted}`, () => wanted.test(text));
  await prints(/\n/);
  t.regex(text, /^Forwarding/);
  const ports = [...text.matchAll(/127\.0\.0\.1:(\d+)/g)].map(([, port]) => Number(port));
  return { child, ports, prints };
}

const { test, soakTest } = part("port-forward", async () => {
  const create = `service create --verify 0s --name db --user nobody ${ON_HOST2} --env TASK={{.Task.ID}} --`;
  tsctl(create, process.execPath, "-e", SERVER);
  await cluster.until("it listens", () => cluster.outcome(["exec", "db", "ss", "-ltn"]).stdout.includes(":7005"));
});

test("data, ends and resets pass in both directions, to servers on the task's loopback", async (t) => {
  const { ports, prints, child } = await forward(t, "db", 7001, 7002, 7003, 7004, 7005, 7006);
  const [echo = 0, early = 0, reset = 0, endless = 0, count = 0, closed = 0] = ports;
  const { id } = running(cluster, "db")[0]!;
  t.is(await ask(echo, "!", "::1"), `${id}!`);
  const data = seededContent()(rounds(1_000_000, 20_000_000));
  t.true((await buffer(open(echo).end(data))).subarray(id.length).equals(data));

  const late = open(early).resume();
  await once(late, "end");
  late.end(data);
  await cluster.until("all has arrived after the server's end", async () => (await ask(count)) === String(data.length));

  await t.throwsAsync(ask(reset, "x"), { code: "ECONNRESET" });
  await prints(/db\.1 has reset the connection/);
  await t.throwsAsync(buffer(open(closed)), { code: "ECONNRESET" });
  await prints(new RegExp(`local port ${closed}: nothing listens on port 7006 of db\\.1\\n`));

  const stalled = open(endless);
  await once(stalled, "readable");
  let sent = "";
  await cluster.until("the server has to wait", async () => {
    const before = sent;
    sent = await ask(count);
    return sent === before;
  });
  t.true(Number(sent) < 100_000_000, sent);
  stalled.resetAndDestroy();
  await cluster.until("the server's connection ends", () => !tsctl("exec db ss -tn").includes(":7004"));

  const held: Socket[] = Array.from({ length: 33 }, () => open(echo).on("error", () => {}));
  await prints(/a connection was refused, because port-forward has reached its limit of 32 open connections/);
  child.kill("SIGINT");
  t.deepEqual(await once(child, "exit"), [130, null]);
  for (const socket of held) socket.destroy();
  t.is(tsctl("events --since 1h --until 0s").match(/port forward opened to task db\.1/g)?.length, 1);
});

test("a local port that is in use at either loopback address is refused", async (t) => {
  for (const host of ["127.0.0.1", "::1"]) {
    const server = createServer().listen(0, host);
    await once(server, "listening");
    const { status, stdout, stderr } = cluster.outcome(["port-forward", "db", ":7001", `${portOf(server)}:7002`]);
    server.close();
    t.deepEqual([status, stdout], [1, ""]);
    t.regex(oneLine(stderr), /^tsctl: local port \d+ is in use; choose another, as in \d+:7002\n$/);
  }
});

for (const network of ["", "host", "bridge"]) {
  (network ? soakTest : test)(
    `a container is reached ${network ? `on the network ${network}` : "without a network"}`,
    async (t) => {
      const flags = `--name web${network} ${ON_HOST2}${network && ` --network ${network}`}`;
      tsctl(`service create ${flags} ${PLAIN} -- httpd -f -p 127.0.0.1:80 -h /www`);
      const { ports } = await forward(t, `web${network}`, 80);
      t.regex(await ask(ports[0]!, "GET / HTTP/1.0\r\n\r\n"), /hello$/);
      tsctl(`service rm web${network}`);
    },
  );
}

soakTest("new connections follow a replaced task, and outlast the leader", async (t) => {
  const { id: before } = running(cluster, "db")[0]!;
  const forwards = [await forward(t, "db", 7001), await forward(t, before, 7001)];
  tsctl("service update --force db");
  const { id } = running(cluster, "db")[0]!;
  await cluster.until("it listens", () => tsctl("exec db ss -ltn").includes(":7005"));
  for (const { ports, prints } of forwards) {
    t.is(await ask(ports[0]!), id);
    await prints(/Now forwarding to db\.1/);
  }
  cluster.killManager(await cluster.untilLeader());
  t.is(await ask(forwards[0]!.ports[0]!), id);
});
