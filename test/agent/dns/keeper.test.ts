/** Tests the process that keeps the resolvers' sockets open between two name servers. test/cluster/names-restart.test.ts does it with daemons. */
import { once } from "node:events";
import { mkdtempSync, readdirSync, readlinkSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { connectTcp, openNamespace, openUdpSocket } from "../../../netns/index.js";
import { commandLine, killIfThere } from "../../../scripts/fabric/host-processes.js";
import { until } from "../../../scripts/fabric/poll.js";
import { DNS_PORT, RESOLVER_ADDRESS } from "../../../src/agent/dns/constants.js";
import { keeperPath } from "../../../src/agent/dns/keeper/protocol.js";
import { endKeeper } from "../../../src/agent/dns/keeper/socket-keeper.js";
import { parseMessage } from "../../../src/agent/dns/message-reader.js";
import { encodeMessage } from "../../../src/agent/dns/message-writer.js";
import { frame } from "../../../src/agent/dns/tcp-framing.js";
import { attempt } from "../../../src/async/attempt.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { IS_SOAK } from "../../soak.js";
import { address } from "./fake-upstream.js";
import { DnsHost, digShort } from "./host.js";
import { addressesIn, query } from "./sandbox.js";

const needs = ["network-namespaces", "packet-filter", "bridge"] as const;
const RESOLVER = { address: RESOLVER_ADDRESS, port: 53 };
const ANY_PORT = { address: "127.0.0.1", port: 0 };

interface Bed {
  readonly host: DnsHost;
  readonly folder: string;
  readonly box: string;
  /** Waits until one keeper, other than `before`, has the sockets of so many sandboxes. @returns its process id */
  readonly untilKept: (sandboxes: number, before?: number) => Promise<number>;
  readonly keepers: () => readonly number[];
}

/** Starts a name server with a keeper and the sandbox t1. */
async function start(t: ExecutionContext): Promise<Bed> {
  const folder = mkdtempSync(join(tmpdir(), "tswarm-keeper-"));
  const keepers = () =>
    readdirSync("/proc")
      .map(Number)
      .filter((pid) => pid > 0 && commandLine(pid).includes(keeperPath(folder)));
  t.teardown(() => {
    for (const pid of keepers()) killIfThere(pid);
    rmSync(folder, { recursive: true });
  });
  const host = await DnsHost.make(t, { runDir: folder });
  const untilKept = async (sandboxes: number, before?: number) => {
    // Its other sockets are the listener, the connection and the standard error.
    const isReady = (pid: number) => pid !== before && socketsOf(pid) === 2 * sandboxes + 3;
    await until(`a keeper has ${sandboxes} sandboxes`, () => keepers().some(isReady));
    return keepers()[0]!;
  };
  const box = await host.sandbox("t1");
  await untilKept(1);
  return { host, folder, box, untilKept, keepers };
}

function socketsOf(pid: number): number {
  const links = attempt(() => readdirSync(`/proc/${pid}/fd`).map((fd) => readlinkSync(`/proc/${pid}/fd/${fd}`)));
  return links?.filter((link) => link.startsWith("socket:")).length ?? 0;
}

async function isPortFree(box: string): Promise<boolean> {
  using namespace = openNamespace(box);
  const udp = await openUdpSocket(namespace, { address: RESOLVER_ADDRESS, port: DNS_PORT }).catch(() => undefined);
  udp?.close();
  return udp !== undefined;
}

/** Sends one query over UDP and one over TCP, and neither again. @returns once both are sent, their answers to come */
async function askOnce(t: ExecutionContext, box: string, name: string): Promise<{ answers: Promise<string[]> }> {
  using namespace = openNamespace(box);
  const udp = await openUdpSocket(namespace, ANY_PORT);
  const tcp = connectTcp(namespace, RESOLVER);
  t.teardown(() => udp.close());
  t.teardown(() => tcp.destroy());
  const answers = Promise.all([once(udp, "message"), once(tcp, "data")]).then(([[datagram], [framed]]) =>
    [datagram, framed.subarray(2)].flatMap((bytes) => addressesIn(parseMessage(bytes))),
  );
  await new Promise((sent) => udp.send(query(name), RESOLVER.port, RESOLVER.address, sent));
  await new Promise((sent) => tcp.write(frame(query(name)), sent));
  return { answers };
}

kernelTest.serial("queries wait for the next server, also after the keeper was replaced", { needs }, async (t) => {
  const { host, box, untilKept } = await start(t);
  const first = await untilKept(1);
  killIfThere(first);
  await untilKept(1, first);
  await host.restart();
  const { answers } = await askOnce(t, box, "web");
  await host.serve("t1", box);
  t.deepEqual(await answers, ["10.0.1.2", "10.0.1.2"]);
});

kernelTest.serial("a server that stops passes on the answers that it waits for", { needs }, async (t) => {
  const { host, box } = await start(t);
  const upstream = await openUdpSocket(host.namespace, { address: "127.0.0.53", port: 53 });
  t.teardown(() => upstream.close());
  await host.serve("t1", box, ["127.0.0.53"]);
  const forwarded = once(upstream, "message");
  const answer = digShort(box, "+tries=1", "example.com");
  const [bytes, server] = await forwarded;
  const asked = parseMessage(bytes);
  const reply = { ...asked, header: { ...asked.header, response: true }, answers: address(asked, 192, 0, 2, 80) };
  const open = socketsOf(host.pid);
  const stopped = host.order({ do: "stop" });
  await until("the server has stopped reading", () => socketsOf(host.pid) < open, { intervalMs: 5 });
  upstream.send(encodeMessage(reply), server.port, server.address);
  t.deepEqual(await answer, ["192.0.2.80"]);
  await stopped;
  t.false(await isPortFree(box));
});

kernelTest.serial("nothing is kept of a sandbox that is removed, or of a node that leaves", { needs }, async (t) => {
  const { host, folder, box, untilKept, keepers } = await start(t);
  const removed = await host.sandbox("t2");
  const forgotten = await host.sandbox("t3");
  await untilKept(3);
  await host.order({ do: "remove", taskId: "t2" });
  t.true(await isPortFree(removed));
  await host.restart();
  await host.serve("t1", box);
  t.false(await isPortFree(forgotten));
  await host.order({ do: "releaseUntaken" });
  t.true(await isPortFree(forgotten));
  await host.serve("t1", removed);
  t.true(await isPortFree(box), "the task has another namespace now");
  await host.order({ do: "stop" });
  await endKeeper(folder);
  await until("the keeper is gone", async () => keepers().length === 0 && (await isPortFree(removed)));
});

if (IS_SOAK) {
  kernelTest.serial("a keeper that hangs is replaced", { needs }, async (t) => {
    const { host, box, untilKept } = await start(t);
    const first = await untilKept(1);
    killIfThere(first, "SIGSTOP");
    await host.restart();
    await host.serve("t1", box);
    t.deepEqual(await digShort(box, "web"), ["10.0.1.2"]);
    const second = await untilKept(1, first);
    killIfThere(second, "SIGSTOP");
    await host.order({ do: "remove", taskId: "t1" });
    await until("the port is free", () => isPortFree(box));
  });

  kernelTest.serial("the keeper ends when no server comes back", { needs }, async (t) => {
    t.timeout(120_000);
    const { host, box, keepers } = await start(t);
    await host.order({ do: "stop" });
    await until("the keeper is gone", () => keepers().length === 0, { limitMs: 60_000 });
    t.true(await isPortFree(box));
  });
}
