/** Recognizes the connections that have never left the caller, by the kernel's error. The module is pure. */
import { ConnectResult_Outcome as Outcome } from "../../../api/generated/tswarm/v1/connection_check.js";
import { endText } from "../../../diagnosis/connections/calls.js";
import { shownTaskName } from "../../../diagnosis/wording.js";
import { type Finding, say } from "../../../model/findings/finding.js";
import type { Evidence } from "./evidence.js";
import { CONNECTION, NETWORK } from "./hops.js";

/** What connect(2) and bind(2) say when they find no source port. */
export const NO_SOURCE_PORT: readonly string[] = ["EADDRNOTAVAIL", "EADDRINUSE", "EAGAIN"];
export const SOURCE_PORT_REMEDY = "reuse connections in the program, or widen its net.ipv4.ip_local_port_range";
const NO_MEMORY: readonly string[] = ["ENOBUFS", "ENOMEM"];

export function callerStep({ snapshot, task, to, results }: Evidence, address: string): Finding | undefined {
  const { outcome, errorCode = "" } = results.get(address) ?? {};
  if (!task || outcome === undefined) return undefined;
  const name = shownTaskName(snapshot, task);
  const where = `${endText(address, to.port)}${errorCode && ` (${errorCode})`}`;
  if (NO_SOURCE_PORT.includes(errorCode)) {
    return CONNECTION.error("no-source-port", say`${name} has no free source port for ${where}`, SOURCE_PORT_REMEDY);
  }
  if (NO_MEMORY.includes(errorCode)) {
    const remedy = 'to look for a full neighbour table or a lack of memory on its node, run "tsctl why"';
    return CONNECTION.error(
      "no-memory",
      say`${name} cannot connect to ${where}, because the kernel is out of memory or buffer space`,
      remedy,
    );
  }
  const remedy = say`look at the routes and the packet filter in the network namespace of ${name}`;
  if (outcome === Outcome.FORBIDDEN)
    return CONNECTION.error("own-rule", say`a rule in the task itself rejects ${where}`, remedy);
  if (outcome !== Outcome.NO_ROUTE) return undefined;
  return NETWORK.error("no-route", say`${name} has no route to ${where}`, remedy);
}
