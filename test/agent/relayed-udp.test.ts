/** Tests the relay's thread in a namespace: the addresses of its answers, and the file descriptors that it takes. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import type { ExecutionContext } from "ava";
import { createNamespace, openUdpSocket, removeNamespace } from "../../netns/index.js";
import { until } from "../../scripts/fabric/poll.js";
import { endsFor } from "../../src/agent/ipv6-clients/client-source.js";
import { BUILD } from "../../src/host/installation.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { testNamespace } from "../kernel/sandbox-name.js";

const NEEDS = { needs: ["network-namespaces", "ipv6", "native-speed"] } as const;
const CLIENT = "2001:db8::c";
const FIRST_PORT = 10_000;
const PORTS = 200;

const AGENT = `import("${BUILD}/src/agent/ipv6-clients/ipv6-clients.js").then(({ Ipv6Clients }) => {
const hostPorts = Array.from({ length: ${PORTS} }, (_, at) => ({ protocol: "udp", publishedPort: ${FIRST_PORT} + at }));
const relay = new Ipv6Clients({ view: () => ({ services: new Map() }), tasks: () => [{ hostPorts }], log: console.log });
relay.update();
process.stdin.on("data", () => relay.stop().then(() => console.log("stopped"))).on("end", () => process.exit(3));
});`;

async function startRelay(t: ExecutionContext, maxFiles: number) {
  const name = testNamespace(`relay${maxFiles}`);
  const namespace = createNamespace(name);
  const ip = (words: string) => execFileSync("ip", words.split(" "), { encoding: "utf8" });
  const addAddress = async (address: string) => {
    ip(`-n ${name} address add ${address}/64 dev lo nodad`);
    await until("the address is local", () => ip(`-n ${name} -6 route show table local ${address}`) !== "");
  };
  ip(`-n ${name} link set lo up`);
  await addAddress(CLIENT);
  const node = [process.execPath, "-e", AGENT];
  const agent = spawn("ip", ["netns", "exec", name, "prlimit", `--nofile=${maxFiles}`, ...node]);
  let output = "";
  for (const stream of [agent.stdout, agent.stderr]) stream.on("data", (data) => (output += data));
  t.teardown(() => {
    agent.kill("SIGKILL");
    namespace.close();
    removeNamespace(name);
  });
  const open = async (address: string, port = 0) => {
    const socket = await openUdpSocket(namespace, { address, port });
    t.teardown(() => socket.close());
    return socket;
  };
  return {
    agent,
    addAddress,
    open,
    output: () => output,
    listeners: () => ip(`netns exec ${name} ss -6Huln`).match(/\[::\]:\d/g)?.length ?? 0,
    async echoAt(port: number): Promise<void> {
      const task = await open(endsFor(CLIENT, false).destination, port);
      task.on("message", (message, from) => task.send(message, from.port, from.address));
    },
  };
}

kernelTest.serial("one socket answers from each address, also from those that appear later", NEEDS, async (t) => {
  const relay = await startRelay(t, 1000);
  await until("the relay listens", () => relay.listeners() === PORTS);
  await relay.echoAt(FIRST_PORT);
  const client = await relay.open(CLIENT);
  for (const [address, bytes] of Object.entries({ "2001:db8::1": 0, "2001:db8::2": 60_000, "fd00::1": 1 })) {
    await relay.addAddress(address);
    const request = Buffer.alloc(bytes, address);
    client.send(request, FIRST_PORT, address);
    const [answer, from] = await once(client, "message");
    t.is(from.address, address);
    t.true(request.equals(answer));
  }
  t.is(relay.listeners(), PORTS);
  relay.agent.stdin.write("stop");
  await until("the relay has stopped", () => relay.output() !== "");
  t.deepEqual([relay.output(), relay.listeners()], ["stopped\n", 0]);
});

kernelTest.serial("neither ports nor clients take all of the agent's file descriptors", NEEDS, async (t) => {
  const relay = await startRelay(t, 300);
  await until("the relay warns", () => relay.output() !== "");
  t.regex(relay.output(), /^IPv6 clients cannot reach udp\/10180, .* and 12 more; raise the limit/);
  const files = () => readdirSync(`/proc/${relay.agent.pid}/fd`).length;
  const before = files();
  const client = await relay.open(CLIENT);
  for (let port = FIRST_PORT; port < FIRST_PORT + 180; port++) {
    await relay.echoAt(port);
    client.send("echo", port, CLIENT);
    await once(client, "message");
  }
  t.true(files() <= before + 20);
  relay.agent.stdin.end();
  t.deepEqual(await once(relay.agent, "exit"), [3, null], "a process can exit without stopping the relay");
});
