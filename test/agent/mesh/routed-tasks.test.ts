/** Tests on the real kernel who reaches a routed or published task over the ingress network, and whom it reaches. */

import { spawnSync } from "node:child_process";
import type { ExecutionContext } from "ava";
import { ipToBytes, macToBytes } from "../../../native-bindings/address-text.js";
import { close, SOCK_CLOEXEC, SOCK_RAW, sendto, socket } from "../../../native-bindings/libc.js";
import { echo } from "../../../netns/echo.js";
import { inNamespace, openNamespace } from "../../../netns/index.js";
import { macFromAddress } from "../../../overlay/mac-address.js";
import { networkNamespace } from "../../../overlay/names.js";
import { until } from "../../../scripts/fabric/poll.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import { ItemState } from "../../../src/api/generated/tswarm/v1/link.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { endpoint, update } from "../network/rows.js";
import { ask } from "./ask.js";
import { type MeshHost, type MeshHosts, withMeshHosts } from "./mesh-hosts.js";
import { SOURCE, startWeb, WEB } from "./web-mesh.js";

const SHOP = "10.0.0.21";
const BLOG = "10.0.0.22";
const BOTH = "10.0.0.12";
const PUBLISHED = "10.0.0.11";
const VAULT = { id: "vault", name: "vault", vni: 4098, subnet: "10.0.2.0/24", gatewayPrefix: "10.0.2.1/24" };
const http = (port: number) => ({ networkId: "ingress", port, isH2c: false });

/** Starts a task that is routed to port 8000, and that serves UDP there too. */
async function startRouted(
  hosts: MeshHosts,
  host: MeshHost,
  id: string,
  address: string,
  own: LocalTask["attachments"],
) {
  const attachments = [{ networkId: "ingress", addressPrefix: `${address}/24` }, ...own];
  const task = {
    ...WEB[0]!,
    id,
    name: id,
    serviceId: id,
    attachments,
    ingressPorts: [],
    hostPorts: [],
    http: http(8000),
  };
  await host.change({ kind: "task", task });
  const place = { nodeId: host.nodeId, tunnelAddress: host.host.address, address, mac: macFromAddress(address) };
  const row = endpoint({ id: `${id}/ingress`, networkId: "ingress", serviceId: id, ...place });
  await Promise.all(hosts.hosts.map((one) => one.change({ kind: "rows", update: update({ endpoints: [row] }) })));
  await hosts.serve(host.inSandbox(id, [process.execPath, `${SOURCE}/echo-server.mjs`, id, "8000"]));
}

/** Returns the body of an answer; empty when there is none. */
function curl(host: MeshHost, sandboxId: string, ...args: readonly string[]): string {
  const [program, ...rest] = host.inSandbox(sandboxId, ["curl", "--silent", "--noproxy", "*", ...args]);
  return spawnSync(program!, rest, { encoding: "utf8" }).stdout.trim();
}

async function ping(namespaceName: string, address: string, timeoutMs: number): Promise<string> {
  using namespace = openNamespace(namespaceName);
  return await echo(namespace, address, 64, timeoutMs).catch((error: NodeJS.ErrnoException) => `error ${error.code}`);
}

const AF_PACKET = 17;

/** Broadcasts an ARP request for {@link PUBLISHED} from a packet socket, as any container with Docker's default rights can. */
function askByArp(hosts: MeshHosts, namespaceName: string, frameSource: string, sender: string): void {
  const macOf = (address: string) => macToBytes(macFromAddress(address));
  const frame = Buffer.concat([
    Buffer.alloc(6, 0xff),
    macOf(frameSource),
    Buffer.from("08060001080006040001", "hex"),
    macOf(SHOP),
    ipToBytes(sender),
    Buffer.alloc(6),
    ipToBytes(PUBLISHED),
  ]);
  const link = Buffer.alloc(20);
  link.writeUInt16LE(AF_PACKET);
  link.writeUInt32LE(Number.parseInt(hosts.run(namespaceName, ["ip", "-oneline", "link", "show", "eth0"]), 10), 4);
  using namespace = openNamespace(namespaceName);
  const fd = inNamespace(namespace, () => socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0));
  try {
    sendto(fd, frame, frame.length, 0, link);
  } finally {
    close(fd);
  }
}

/** Checks that a routed task's frames arrive only with its own addresses. */
async function checkSources(t: ExecutionContext, hosts: MeshHosts, host: MeshHost): Promise<void> {
  const neighbours = () => hosts.run(host.sandbox("web1"), ["ip", "neighbour", "show", "dev", "eth0"]);
  askByArp(hosts, host.sandbox("shop"), SHOP, "10.0.0.99");
  askByArp(hosts, host.sandbox("shop"), "10.0.0.3", SHOP);
  t.false(neighbours().includes(macFromAddress(SHOP)), "forged frames are dropped");
  askByArp(hosts, host.sandbox("shop"), SHOP, SHOP);
  await until("an honest frame arrives", () => neighbours().includes(`${SHOP} lladdr`));
}

/** Checks that a published port gives the second task of {@link WEB} no way out once its networks are all internal. */
async function checkInternal(t: ExecutionContext, hosts: MeshHosts, host: MeshHost): Promise<void> {
  const sandbox = host.sandbox("web2");
  const outside = [hosts.client.address, host.host.address];
  for (const address of outside) t.is(await ping(sandbox, address, 20_000), "answered");
  const task = { ...WEB[1]!, answersOnly: true };
  await host.change({ kind: "task", task });
  for (const address of outside) t.is(await ping(sandbox, address, 300), "error EPERM");
  const checkPorts = async () => {
    for (const { host: called } of hosts.hosts) {
      for (const protocol of ["tcp", "udp"]) {
        const answers = await ask(hosts.client.namespace, protocol, called.address, 8080, 4);
        t.true(answers.includes(`web.2 ${hosts.client.address}`), `${protocol}: ${answers}`);
      }
    }
  };
  await checkPorts();
  await host.change({ kind: "task", task: { ...task, administersNetwork: true } });
  await checkPorts();
  if (host.facts.packetFilter !== "nftables") return;
  // The task's own table hides its packets from the rule of its sandbox, so only the host's rule is left.
  const own = "table ip own { chain out { type filter hook output priority raw; ip protocol icmp notrack; }; }";
  hosts.run(sandbox, ["nft", own]);
  for (const address of outside) t.is(await ping(sandbox, address, 300), "silent");
}

kernelTest(
  "a routed task answers the ingress sandboxes on its port, and has no other contact over the ingress network",
  { needs: ["load-balancer", "packet-filter", "vxlan"], everyKernel: true, long: true },
  async (t) => {
    await withMeshHosts(t, "h", 2, async (hosts) => {
      await startWeb(hosts);
      const [first, second] = hosts.hosts as readonly [MeshHost, MeshHost];
      await second.change(
        { kind: "networks", networks: [{ ...VAULT, internal: true, ingress: false }] },
        { kind: "task", task: { ...WEB[1]!, http: http(80) } },
      );
      await Promise.all([
        startRouted(hosts, first, "shop", SHOP, []),
        startRouted(hosts, second, "blog", BLOG, [{ networkId: "vault", addressPrefix: "10.0.2.22/24" }]),
      ]);
      const isGuarded = first.facts.packetFilter === "nftables";
      if (isGuarded) await checkSources(t, hosts, first);
      const once = async (namespace: string, protocol: string, address: string, port: number) =>
        (await ask(namespace, protocol, address, port, 1)).join();

      for (const [host, own] of [
        [first, "10.0.0.2"],
        [second, "10.0.0.3"],
      ] as const) {
        const proxy = host.sandbox("ingress");
        t.is(await once(proxy, "tcp", SHOP, 8000), `shop ${own}`);
        t.is(await once(proxy, "tcp", BLOG, 8000), `blog ${own}`);
        t.is(await once(proxy, "tcp", BOTH, 80), `web.2 ${own}`, "a port that is published too");
        t.is(await once(proxy, "udp", BLOG, 8000), "error ECONNREFUSED", "only TCP is routed");
        const fromPublished = ["--max-time", "60", "--local-port", "8080", `http://${BLOG}:8000/`];
        t.is(curl(host, "ingress", ...fromPublished), `blog ${own}`, "the source port is a published one");
      }
      for (const protocol of ["tcp", "udp"]) {
        const answers = await ask(hosts.client.namespace, protocol, first.host.address, 8080, 4);
        t.true(answers.includes(`web.2 ${hosts.client.address}`), `the published port of a routed task: ${answers}`);
      }

      const shop = first.sandbox("shop");
      for (const [address, port] of [
        [BLOG, 8000],
        [BOTH, 80],
        [PUBLISHED, 80],
        ["10.0.0.2", 8080],
      ] as const) {
        t.is(await once(shop, "tcp", address, port), "error ECONNREFUSED", `from a routed task to ${address}`);
        t.is(await ping(shop, address, 300), "error EPERM", `from a routed task to ${address}`);
      }

      const web = first.sandbox("web1");
      for (const protocol of ["tcp", "udp"]) {
        for (const port of [80, 8080]) t.is(await once(web, protocol, BOTH, port), "error ECONNREFUSED");
        t.regex(await once(web, protocol, second.host.address, 8080), /^web\.\d /, "a node's published port answers");
      }

      // Like a task that has removed its rules, the network's bridge holds nothing back. So the others have to refuse it.
      const unruled = networkNamespace(first.nodeId, "ingress");
      const isAnswered = async (protocol: string, address: string, port: number) =>
        /^(?:web|shop)/.test((await ask(unruled, protocol, address, port, 1, { patienceMs: 500 })).join());
      t.is(await ping(unruled, "10.0.0.2", 20_000), "answered", "the network does carry pings");
      for (const protocol of ["tcp", "udp"]) {
        t.is(await once(unruled, protocol, SHOP, 8000), "error ECONNREFUSED");
        for (const port of [80, 8080]) t.false(await isAnswered(protocol, PUBLISHED, port));
      }
      t.is(await ping(unruled, SHOP, 300), "silent");
      t.false(await isAnswered("tcp", "10.0.0.2", 8080), "the ingress sandbox does not balance");
      await first.whileStopped(async () => {
        hosts.run(unruled, ["ip", "route", "add", SHOP, "via", "10.0.0.2"]);
        t.false(await isAnswered("tcp", SHOP, 8000), "nor does it forward");
        hosts.run(unruled, ["ip", "route", "delete", SHOP]);
      });

      t.is(await ping(shop, hosts.client.address, 20_000), "answered", "a task without networks keeps its way out");
      t.is(await ping(second.sandbox("blog"), hosts.client.address, 300), "unreachable", "an internal one gains none");
      await checkInternal(t, hosts, second);
      const { items } = await second.observe();
      t.deepEqual(
        items.filter(({ state }) => state !== ItemState.ITEM_PRESENT),
        [],
      );

      // The ingress sandbox of one of Docker's nodes has no return mark either.
      const place = { address: "10.0.0.4", mac: macFromAddress("10.0.0.4"), tunnelAddress: hosts.client.address };
      const ofDocker = endpoint({ id: "docker/ingress", nodeId: "docker", networkId: "ingress", ...place });
      await first.change({ kind: "rows", update: update({ endpoints: [{ ...ofDocker, isDocker: true }] }) });
      t.regex(await once(unruled, "tcp", PUBLISHED, 8080), /^web\.1 /, "Docker's nodes reach a published port");
      t.is(await once(web, "tcp", BOTH, 80), "error ECONNREFUSED");

      await first.change({ kind: "task-gone", taskId: "shop" });
      if (isGuarded) {
        const rules = hosts.run(networkNamespace(first.nodeId, "ingress"), ["nft", "list", "ruleset"]);
        t.notRegex(rules, /chain/, "the guard goes with its task");
      }
    });
  },
);
