/** Copies an engine's rules to other hosts: forwarded packets pass them, but an engine is slow to start in QEMU. */
import { execFileSync } from "node:child_process";
import { chosenFirewallBackend, enginePath } from "../../scripts/fabric/engine-choice.js";
import { type FabricHost, inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { HOSTS, prepareHosts } from "./mesh.js";

/** The shell commands that list and restore the rules of each back end. */
const COMMANDS = {
  // iptables-save also lists built-in chains that do not exist. Restoring those would add hooks, which cost 1 %.
  iptables: { list: "iptables-save | grep -Ev '^:\\w+ ACCEPT '", restore: "iptables-restore" },
  nftables: { list: "nft list ruleset", restore: "nft --file -" },
} as const;

/** Starts an engine on a new host. @returns its rules, for {@link writeEngineRules} */
export async function readEngineRules(): Promise<string> {
  const cluster = prepareHosts("mrules", []);
  try {
    await cluster.engines.start([cluster.host(HOSTS[0])]);
    return cluster.run(HOSTS[0], ["env", `PATH=${enginePath()}`, "sh", "-c", COMMANDS[chosenFirewallBackend()].list]);
  } finally {
    await cluster.remove();
  }
}

export function writeEngineRules({ namespace }: FabricHost, rules: string): void {
  const { restore } = COMMANDS[chosenFirewallBackend()];
  const script = `sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1 && ${restore}`;
  const [program, ...args] = inNamespaceCommand(namespace, ["sh", "-c", script]);
  execFileSync(program!, args, { input: rules });
}
