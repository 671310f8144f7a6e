import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import {
  isServing,
  loopbackPorts,
  parseSockets,
  servedPorts,
  silentPorts,
} from "../../../src/agent/network/kernel/listening-ports.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { testNamespace } from "../../kernel/sandbox-name.js";

const TABLE = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1 0
   1: 00000000:0050 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 2 1 0
   2: 0401000A:0050 0B01000A:C350 01 00000000:00000000 00:00000000 00000000     0        0 3 1 0
   3: 0B00007F:9C41 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4 1 0
`;
const TABLE6 = `  sl  local_address                         remote_address                        st
   0: 00000000000000000000000000000000:01BB 00000000000000000000000000000000:0000 0A
   1: 00000000000000000000000001000000:0050 00000000000000000000000000000000:0000 0A
   2: 0000000000000000FFFF00000100007F:0051 00000000000000000000000000000000:0000 0A
`;

test("listening sockets count, connections and those on loopback do not", (t) => {
  t.deepEqual(parseSockets(TABLE, "0A"), [80]);
  t.deepEqual(parseSockets(TABLE6, "0A"), [443]);
  t.deepEqual(parseSockets("", "0A"), []);
});

/** A script that runs a server and a client connected to it. On request the client connects, then half-closes, and then the server answers. */
const SERVER = `const { createServer, connect } = require("node:net");
const next = (step) => process.stdin.once("data", step);
createServer({ allowHalfOpen: true }, (socket) => {
  console.log("open");
  socket.resume().on("end", () => { console.log("half-closed"); next(() => socket.end("answer")); });
}).listen(80, () => {
  console.log("listens");
  next(() => { const client = connect(80, "192.0.2.1").resume().on("close", () => console.log("closed")); next(() => client.end()); });
});`;

kernelTest("a sandbox serves while somebody is connected to it", { needs: ["network-namespaces"] }, async (t) => {
  const name = testNamespace("serving");
  execFileSync("ip", ["netns", "add", name]);
  t.teardown(() => execFileSync("ip", ["netns", "delete", name]));
  execFileSync("ip", ["-n", name, "link", "set", "lo", "up"]);
  execFileSync("ip", ["-n", name, "address", "add", "192.0.2.1/32", "dev", "lo"]);
  t.false(isServing(name));
  const server = spawn("ip", ["netns", "exec", name, process.execPath, "-e", SERVER], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  t.teardown(() => server.kill("SIGKILL"));
  const says = async () => String((await once(server.stdout, "data"))[0]).trim();
  t.is(await says(), "listens");
  t.false(isServing(name));
  t.deepEqual(servedPorts(name), { tcp: [80], udp: [] });
  server.stdin.write("connect\n");
  t.is(await says(), "open");
  t.true(isServing(name));
  server.stdin.write("end\n");
  t.is(await says(), "half-closed");
  t.true(isServing(name), "the client still waits for its answer");
  server.stdin.write("answer\n");
  t.is(await says(), "closed");
  await until("the connection has finished", () => !isServing(name));
});

const PEERS = `const { createServer, connect } = require("node:net");
let accepted = 0;
createServer(() => ++accepted === 2 && console.log()).listen(80, "::", () => {
  for (const host of ["192.0.2.1", "2001:db8::1"]) connect(80, host);
});`;

kernelTest("connections from some addresses can be ignored", { needs: ["network-namespaces", "ipv6"] }, async (t) => {
  const name = testNamespace("ignored");
  execFileSync("ip", ["netns", "add", name]);
  t.teardown(() => execFileSync("ip", ["netns", "delete", name]));
  execFileSync("ip", ["-n", name, "link", "set", "lo", "up"]);
  execFileSync("ip", ["-n", name, "address", "add", "192.0.2.1/32", "dev", "lo"]);
  execFileSync("ip", ["-n", name, "address", "add", "2001:db8::1/128", "dev", "lo", "nodad"]);
  const server = spawn("ip", ["netns", "exec", name, process.execPath, "-e", PEERS]);
  t.teardown(() => server.kill("SIGKILL"));
  await once(server.stdout, "data");
  t.true(isServing(name, new Set(["192.0.2.1"])));
  t.true(isServing(name, new Set(["2001:db8::1"])));
  t.false(isServing(name, new Set(["192.0.2.1", "2001:db8::1"])));
});

const LISTENERS = `const { createServer } = require("node:net");
const hosts = ["0.0.0.0", "::", "192.0.2.127", "::ffff:192.0.2.127", "127.0.0.1", "127.9.9.9", "::ffff:127.0.0.1", "::1"];
Promise.all(hosts.map((host, at) => new Promise((done) => createServer().listen(1 + at, host, done))))
  .then(() => createServer().listen({ port: 9, host: "::", ipv6Only: true }, () => console.log()));`;

kernelTest(
  "listeners of both families are told apart by their scope",
  { needs: ["network-namespaces", "ipv6"] },
  async (t) => {
    const name = testNamespace("scopes");
    execFileSync("ip", ["netns", "add", name]);
    t.teardown(() => execFileSync("ip", ["netns", "delete", name]));
    execFileSync("ip", ["-n", name, "link", "set", "lo", "up"]);
    execFileSync("ip", ["-n", name, "address", "add", "192.0.2.127/32", "dev", "lo"]);
    const server = spawn("ip", ["netns", "exec", name, process.execPath, "-e", LISTENERS], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    t.teardown(() => server.kill("SIGKILL"));
    await once(server.stdout, "data");
    t.deepEqual(servedPorts(name), { tcp: [1, 2, 3, 4, 9], udp: [] });
    const ports = [1, 2, 3, 4, 5, 6, 7, 8].map((port) => ({
      protocol: "tcp" as const,
      publishedPort: port,
      targetPort: port,
    }));
    t.deepEqual(loopbackPorts(name, ports), ports.slice(4));
    const reachedAt = (taskAddress: string) =>
      [1, 2, 3, 4, 5, 9].filter(
        (port) => silentPorts(name, [{ ...ports[0]!, targetPort: port, taskAddress }]).length === 0,
      );
    t.deepEqual(["192.0.2.127", "10.0.0.7"].map(reachedAt), [
      [1, 2, 3, 4],
      [1, 2],
    ]);
  },
);
