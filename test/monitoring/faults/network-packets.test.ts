/** Packets that are dropped between hosts, or by their firewalls. */
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { GOSSIP_PORT } from "../../../src/model/network/gossip-port.js";
import { type Fault, runSuggested, testFaults, untilProblems } from "./fault.js";

const onHost2 = (cluster: Cluster, script: string) => cluster.run("host2", ["sh", "-c", script]);

function dropAbove(cluster: Cluster, mtu: number): () => void {
  // The rule sees packets as a wire would: not joined into larger ones, and before fragments are reassembled.
  const chain = `chain wire { type filter hook prerouting priority -450; iif eth0 ip length > ${mtu} drop; }`;
  const onAll = (...command: string[]) => cluster.hosts.map(({ name }) => cluster.run(name, command));
  onAll("ip", "link", "set", "eth0", "gso_max_segs", "1");
  onAll("nft", `table ip hole { ${chain}; }`);
  return () => onAll("nft", "delete table ip hole");
}

const FAULTS: readonly Fault[] = [
  {
    name: "a FORWARD policy that drops, while forwarding that is switched off repairs itself",
    async cause(cluster) {
      onHost2(cluster, "sysctl -w net.ipv4.ip_forward=0; iptables -P FORWARD DROP");
      await cluster.until("forwarding is on again", () => onHost2(cluster, "sysctl -n net.ipv4.ip_forward") === "1\n");
      return () => onHost2(cluster, "iptables -P FORWARD ACCEPT");
    },
    problem: /^node host2: its firewall drops forwarded packets: .* policy of chain FORWARD/,
    command: /^ssh \S+ tsctl doctor$/,
    async helps(command, cluster, t) {
      t.regex(runSuggested(cluster, command).output, /-I\s+FORWARD\s+-o\s+tswarm0\s+-j\s+ACCEPT/);
      t.is(cluster.control(["why", "host2"]).match(/its\s+firewall/g)?.length, 1);
    },
  },
  {
    name: "a closed gossip port",
    cause: async (cluster) => cluster.block("host2", { port: GOSSIP_PORT }),
    problem: /gossip does not pass between host\d and host\d: .* port 7946/,
    command: /^tsctl net check$/,
    helps: /--dport\s+7946\s+-j\s+ACCEPT/,
  },
  {
    name: "an MTU black hole",
    cause: async (cluster) => dropAbove(cluster, 1400),
    problem: /large packets are lost between host\d and host\d: .* MTU of 1450, .* above 1350 bytes .* only 1400 bytes/,
    command: /^ssh \S+ ip link set dev eth0 mtu 1400$/,
    async helps(command, cluster, t) {
      const passes = () => runSuggested(cluster, "tsctl net check").status === 0;
      t.is(runSuggested(cluster, command).status, 0);
      await untilProblems(cluster, "the problem ends", (all) => all.every(({ key }) => key !== "cluster/mtu"));
      await cluster.until("full-size packets pass", passes);
    },
  },
  {
    name: "an MTU black hole that cuts a node off from the managers",
    async cause(cluster) {
      const repair = dropAbove(cluster, 1300);
      await cluster.createService({
        name: "web",
        replicas: 2,
        command: ["sh", "-c", "exec sleep 3600", "x".repeat(4000)],
      });
      return repair;
    },
    problem: /^node host2: the node is down.*: its agent runs, but packets above 1300 bytes are lost/,
    command: /^ssh \S+ ip link set dev eth0 mtu 1300$/,
    async helps(command, cluster, t) {
      t.is(runSuggested(cluster, command).status, 0);
      await cluster.untilReady();
    },
  },
];

testFaults("fp", { hosts: ["host1", "host2"], ownMounts: true }, FAULTS);
