/**
 * Tests with IPVS what other files test with nf_tables. `npm run kernels` runs the containers, and `npm run systems`
 * the encrypted network, which needs Debian's own kernel.
 */
import { renameSync, writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { connectTcp, openNamespace } from "../../netns/index.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { pseudoIpv4 } from "../../src/agent/ipv6-clients/client-source.js";
import { PRIMARY_CHECK_LABEL } from "../../src/model/readiness/readiness-checks.js";
import { virtualIp } from "../deployments/request-load.js";
import { kernelTest } from "../kernel/kernel-test.js";
import {
  FRESH_HOSTS,
  formIpvsCluster,
  ingressSandbox,
  PATIENT,
  runInSandbox,
  sandboxOn,
  untilCarried,
} from "./ipvs-hosts.js";
import { ask } from "./rotation.js";
import { withCluster } from "./with-cluster.js";

const H1 = "host1";
const H2 = "host2";
const SIX = { [H1]: "2001:db8::1", client: "2001:db8::c" } as const;
const POLL_TIMEOUT_MS = 20_000;
const BUSYBOX = join(BUILD, "busybox/bin/busybox");
/** Flags of BusyBox for a server that greets with the name of its node, and keeps the connection open. */
const SERVER = ["nc", "-ll", "-p", "80", "-e", "/bin/sh", "-c", 'printf %s "$NODE_NAME"; read -r line'];
const NAMED = ["--env", "NODE_NAME={{.Node.Hostname}}"];

function create(cluster: Cluster, name: string, ...words: readonly string[]): void {
  cluster.control(["service", "create", "--quiet", "--name", name, ...PATIENT, ...words]);
}

/** Connects from a namespace until the task of a host answers. The caller closes the connection. */
async function reach(cluster: Cluster, from: string, address: string, port: number, host: string): Promise<Socket> {
  using namespace = openNamespace(from);
  let socket: Socket | undefined;
  await cluster.until(`port ${port} of ${address} leads from ${from} to ${host}`, async () => {
    socket?.destroy();
    socket = connectTcp(namespace, { address, port });
    return (await ask(socket, POLL_TIMEOUT_MS)) === host;
  });
  return socket!;
}

kernelTest.serial(
  "with IPVS a sidecar's container is reached by port, by name and over the IPv6 relay",
  { needs: ["ipvs", "vxlan", "ipv6"], long: true },
  (t) =>
    withCluster(t, "if", { ...FRESH_HOSTS, isClientInLan: true, hosts: [H1], engines: {} }, async (cluster) => {
      await formIpvsCluster(cluster);
      await cluster.engines.load(makeImage({ tags: ["box:1"] }));
      cluster.control(["network", "create", "shop", ...PATIENT]);
      const image = ["--no-resolve-image", "--image", "box:1"];
      create(cluster, "web", "--network", "shop", "--publish", "8080:80", ...image, "sleep", "1000000");
      create(cluster, "side", "--container-label", "tswarm.network-of=web", ...NAMED, ...image, ...SERVER);
      const client = cluster.host("client").namespace;
      (await reach(cluster, client, cluster.host(H1).address, 8080, H1)).destroy();
      await untilCarried(cluster, ingressSandbox(cluster, H1), 1);
      t.is(cluster.control(["exec", ...PATIENT, "side.1", "sh", "-c", "echo | nc web 80"]), H1);
      await untilCarried(cluster, sandboxOn(cluster, "web", H1), 1);
      await checkRelay(t, cluster, H1);
    }),
);

/** @param host whose task of "web" gets the traffic */
async function checkRelay(t: ExecutionContext, cluster: Cluster, host: string): Promise<void> {
  for (const [name, address] of Object.entries(SIX)) {
    cluster.run(name, ["ip", "address", "add", `${address}/64`, "dev", "eth0", "nodad"]);
  }
  const relayed = await reach(cluster, cluster.host("client").namespace, SIX[H1], 8080, host);
  const source = new RegExp(pseudoIpv4(SIX.client));
  t.regex(runInSandbox(sandboxOn(cluster, "web", host), "ss", "-tn"), source);
  t.regex(runInSandbox(ingressSandbox(cluster, H1), "ipvsadm", "-lnc"), source);
  relayed.destroy();
}

kernelTest.serial(
  "with IPVS a virtual IP on an encrypted network, a port and the IPv6 relay lead to the primary",
  { needs: ["ipvs-nftables", "esp", "xfrm-interface", "ipv6"], long: true },
  (t) =>
    withCluster(t, "if", { ...FRESH_HOSTS, isClientInLan: true, hosts: [H1, H2] }, async (cluster) => {
      t.timeout(3_000_000);
      await formIpvsCluster(cluster);
      const fileOf = (host: string) => join(cluster.directory, `${host}.primary`);
      writeFileSync(fileOf(H2), "");
      cluster.control(["network", "create", "--encrypted", "shop", ...PATIENT]);
      const check = [`=test -e ${fileOf("$NODE_NAME")}`, ".interval=15s", ".timeout=2m"];
      const flags = ["--mode", "global", "--network", "shop", "--publish", "8080:80", ...NAMED];
      create(
        cluster,
        "web",
        ...flags,
        ...check.flatMap((one) => ["--env", PRIMARY_CHECK_LABEL + one]),
        "--",
        BUSYBOX,
        ...SERVER,
      );
      const address = virtualIp(cluster, "web");
      const client = cluster.host("client").namespace;
      const pooled = await reach(cluster, sandboxOn(cluster, "web", H1), address, 80, H2);
      await untilCarried(cluster, sandboxOn(cluster, "web", H1), 1);
      t.regex(cluster.run(H1, ["ip", "-s", "xfrm", "state"]), /lifetime current:\s+[1-9]\d*\(bytes\)/);
      await checkRelay(t, cluster, H2);

      renameSync(fileOf(H2), fileOf(H1));
      await cluster.until("the connection to the old primary is aborted", () => pooled.errored !== null);
      (await reach(cluster, sandboxOn(cluster, "web", H2), address, 80, H1)).destroy();
      (await reach(cluster, client, cluster.host(H2).address, 8080, H1)).destroy();
    }),
);
