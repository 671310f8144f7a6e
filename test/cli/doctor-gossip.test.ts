/** Tests what `tsctl doctor` says about the gossip port, on a host with a real firewall and a real program on the port. */
import { join } from "node:path";
import test from "ava";
import { openUdpSocket, runInNamespace } from "../../netns/index.js";
import type { FindingJson } from "../../src/cli/doctor/json.js";
import type { SecurityProbeContext } from "../../src/cli/doctor/security/context.js";
import { listeners } from "../../src/cli/doctor/security/socket-probes.js";
import { scratchNamespace } from "../netns/scratch.js";
import { PROJECT } from "../sources.js";

const DOCTOR = [join(PROJECT, "build/src/cli/main.js"), "doctor", "--before-install", "--format", "json"];
const HOST = `
ip link add eth0 type veth peer name eth1 && ip address add 192.0.2.1/24 dev eth0 && ip link set eth0 up
nft 'add table ip user; add chain ip user input { type filter hook input priority 0; }; add rule ip user input tcp dport 7946 drop'`;

test("doctor warns of a gossip port that is held or closed, and still succeeds", async (t) => {
  const namespace = scratchNamespace(t, "gossip");
  await runInNamespace(namespace.name, "sh", ["-ec", HOST]);
  const socket = await openUdpSocket(namespace, { address: "0.0.0.0", port: 7946 });
  t.teardown(() => void socket.close());
  const args = [...DOCTOR, "--node-addr", "192.0.2.2"];
  const { stdout, exitCode } = await runInNamespace(namespace.name, process.execPath, args, { reject: false });
  const { gossip } = JSON.parse(stdout) as { readonly gossip: readonly FindingJson[] };
  t.is(exitCode, 0);
  t.like(gossip, [
    { name: "gossip port", state: "warn" },
    {
      name: "gossip 7946/tcp",
      state: "warn",
      remedy: "nft insert rule ip user input ip saddr 192.0.2.2 tcp dport 7946 accept",
    },
    { name: "gossip 7946/udp", state: "pass", traffic: "nodes" },
    { name: "gossip", state: "note" },
  ]);
  t.regex(gossip[0]!.reason, new RegExp(`^7946/udp is in use by .+ \\(pid ${process.pid}\\)$`));
});

test("on a host without IPv4, doctor names the rules for IPv6 that stop other nodes, and its commands help", async (t) => {
  const { name } = scratchNamespace(t, "gossip6");
  const host = `ip link add eth0 type veth peer name eth1; ip address add 2001:db8::1/64 dev eth0 nodad; ip link set eth0 up
    nft 'add table ip6 user; add chain ip6 user input { type filter hook input priority 0; policy drop; }'
    nft 'add rule ip6 user input ip6 saddr 2001:db8::3 accept'`;
  await runInNamespace(name, "sh", ["-ec", host]);
  const args = [...DOCTOR, "--node-addr", "2001:db8::2", "--node-addr", "2001:db8::3"];
  const remedies = async () => {
    const { stdout } = await runInNamespace(name, process.execPath, args, { reject: false });
    const { firewall, gossip } = JSON.parse(stdout) as Record<"firewall" | "gossip", readonly FindingJson[]>;
    return [...firewall, ...gossip].filter(({ reason }) => reason.startsWith("blocked")).map(({ remedy }) => remedy);
  };
  const commands = await remedies();
  const admit = (port: string) => `nft insert rule ip6 user input ip6 saddr 2001:db8::2 ${port} accept`;
  t.deepEqual(commands, ["udp dport 4789", "tcp dport 7946", "udp dport 7946"].map(admit));
  await runInNamespace(name, "sh", ["-ec", commands.join("\n")]);
  t.deepEqual(await remedies(), []);
});

test("the agent's gossip port is expected, and any other of its ports is not", async (t) => {
  const found = (...addresses: readonly string[]) =>
    listeners.probe({ info: {}, agent: { listeners: addresses } } as unknown as SecurityProbeContext);
  t.deepEqual(await found("0.0.0.0:7946"), { state: "pass", reason: "gossip at 0.0.0.0:7946" });
  t.deepEqual(await found("[::]:7946", "0.0.0.0:17946"), {
    state: "warn",
    reason: "the agent listens at 0.0.0.0:17946",
  });
});
