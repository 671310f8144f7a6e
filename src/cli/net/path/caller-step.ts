/** Recognizes the connections that have never left the caller, by the kernel's error. The module is pure. */
import { ConnectResult_Outcome as Outcome } from "../../../api/generated/tswarm/v1/connection_check.js";
import { shownTaskName } from "../../../client/diagnosis/wording.js";
import { hostAndPort } from "./destination.js";
import { type Evidence, failed, type Step } from "./evidence.js";

/** What connect(2) and bind(2) say when they find no source port. */
export const NO_SOURCE_PORT: readonly string[] = ["EADDRNOTAVAIL", "EADDRINUSE", "EAGAIN"];
export const SOURCE_PORT_REMEDY = "reuse connections in the program, or widen its net.ipv4.ip_local_port_range";
const NO_MEMORY: readonly string[] = ["ENOBUFS", "ENOMEM"];

export function callerStep({ snapshot, task, to, results }: Evidence, address: string): Step | undefined {
  const { outcome, errorCode = "" } = results.get(address) ?? {};
  if (!task || outcome === undefined) return undefined;
  const name = shownTaskName(snapshot, task);
  const where = `${hostAndPort(address, to.port)}${errorCode && ` (${errorCode})`}`;
  if (NO_SOURCE_PORT.includes(errorCode)) {
    return failed("connection", `${name} has no free source port for ${where}`, SOURCE_PORT_REMEDY);
  }
  if (NO_MEMORY.includes(errorCode)) {
    const remedy = "look for a full neighbour table or a lack of memory on its node: tsctl why";
    return failed("connection", `the kernel has no room for a connection of ${name} to ${where}`, remedy);
  }
  const remedy = `look at the routes and the packet filter in the network namespace of ${name}`;
  if (outcome === Outcome.FORBIDDEN) return failed("connection", `a rule in the task itself rejects ${where}`, remedy);
  return outcome === Outcome.NO_ROUTE ? failed("network", `${name} has no route to ${where}`, remedy) : undefined;
}
