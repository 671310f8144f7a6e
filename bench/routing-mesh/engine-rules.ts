/** Copies an engine's rules to other hosts: forwarded packets pass them, but an engine is slow to start in QEMU. */
import { execFileSync } from "node:child_process";
import { type FabricHost, inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { HOSTS, prepareHosts } from "./mesh.js";

/** Starts an engine on a new host. @returns its rules, for iptables-restore */
export async function readEngineRules(): Promise<string> {
  const cluster = prepareHosts("mrules", []);
  try {
    await cluster.engines.start([cluster.host(HOSTS[0])]);
    // It also lists built-in chains that do not exist. Restoring those would add hooks, which cost 1 %.
    return cluster.run(HOSTS[0], ["iptables-save"]).replace(/^:\w+ ACCEPT .*\n/gm, "");
  } finally {
    await cluster.remove();
  }
}

export function writeEngineRules({ namespace }: FabricHost, rules: string): void {
  const script = "sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1 && iptables-restore";
  const [program, ...args] = inNamespaceCommand(namespace, ["sh", "-c", script]);
  execFileSync(program!, args, { input: rules });
}
