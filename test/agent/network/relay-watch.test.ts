import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inNamespace, openNamespace } from "../../../netns/index.js";
import { RelayWatch } from "../../../src/agent/network/data-plane/relay-watch.js";
import type { RelayedPort } from "../../../src/firewall/relay-closures.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { testNamespace } from "../../kernel/sandbox-name.js";

const HOST = `ip link add tswarm0 type bridge; ip address add 172.18.0.1/16 dev tswarm0
  ip link add eth0 type veth peer name peer; ip address add 192.0.2.1/24 dev eth0
  for link in tswarm0 eth0 peer; do ip link set $link up; done
  iptables-nft -A INPUT -p tcp --dport 22 -j ACCEPT`;

const relayed = (port: number): RelayedPort => ({ protocol: "tcp", port, count: 1, targetPort: 80 });

kernelTest("a new port is closed while the host's rules cannot be read", { needs: ["nftables"] }, (t) => {
  const name = testNamespace("relay");
  execFileSync("ip", ["netns", "add", name]);
  t.teardown(() => execFileSync("ip", ["netns", "delete", name]));
  execFileSync("ip", ["netns", "exec", name, "sh", "-ec", HOST]);
  const broken = mkdtempSync(join(tmpdir(), "tsw-relay-"));
  t.teardown(() => rmSync(broken, { recursive: true }));
  symlinkSync("/bin/false", join(broken, "iptables-nft-save"));

  using namespace = openNamespace(name);
  const reported: number[][] = [];
  const watch = new RelayWatch("tswarm0", ({ closures }) => reported.push(closures.map(({ port }) => port)));
  const closed = (...ports: readonly number[]) =>
    inNamespace(namespace, () => watch.follow(ports.map(relayed))).closures.map(({ port }) => port);
  t.deepEqual(closed(8080), []);
  const path = process.env.PATH;
  process.env.PATH = `${broken}:${path}`;
  t.deepEqual(closed(8080, 8081), [8081], "a port that was judged stays open");
  t.deepEqual(closed(8080, 8081, 8082), [8081, 8082]);
  process.env.PATH = path;
  inNamespace(namespace, () => watch.look());
  t.deepEqual(reported, [[]], "they open once the rules can be read");
});
