/** Chooses from the checks of a host's doctor what setup says about its firewall. These functions are pure. */
import { about, type Finding, say } from "../../model/findings/finding.js";
import type { FindingJson, Traffic } from "../doctor/json.js";

/** @param hasOtherNodes false for a cluster of one host, which needs only the paths of its tasks and of its proxy */
export function blockedPaths(host: string, checks: readonly FindingJson[], hasOtherNodes: boolean): Finding[] {
  const blocked = (...kinds: readonly Traffic[]): readonly FindingJson[] =>
    checks.filter((check) => check.state === "warn" && kinds.some((kind) => kind === check.traffic));
  const paths = hasOtherNodes ? blocked("tasks", "nodes", "proxy") : blocked("tasks", "proxy");
  // The remedy for a published port is advice in words, so it is not among the commands.
  const ports = hasOtherNodes ? blocked("port") : [];
  const { warning } = about(host);
  const commands = [...new Set(paths.flatMap(({ restrictedBy, remedy }) => (restrictedBy ? [] : remedy)))];
  const text =
    "the host's firewall blocks some of the cluster's traffic; run these commands on the host, and make the rules permanent:";
  return [
    ...(commands.length > 0 ? [warning("blocked", text, { command: commands.join("\n") })] : []),
    ...paths.flatMap(({ restrictedBy, remedy }) =>
      restrictedBy ? warning("restricted", say`${restrictedBy} drops packets for tasks`, remedy) : [],
    ),
    ...ports.map(({ name, reason, remedy }) => warning("closed-port", say`${name} is ${reason}`, remedy)),
  ];
}
