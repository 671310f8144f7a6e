/** Checks the HTTPS proxy of a node that is chosen to run it. The node works without it, so nothing here is a failure. */
import type { LocalProxy } from "../../api/generated/tswarm/v1/node.js";
import { about, type Finding, say } from "../../model/findings/finding.js";
import { portHolders } from "./security/processes.js";

/** The check's name in JSON, where programs look for it. */
const NAME = "ingress proxy";

/** Gives the check the name that the report shows to people. */
export function withShownName(finding: Finding): Finding {
  return finding.subject === NAME ? { ...finding, subject: "HTTPS proxy" } : finding;
}

/** @param holderOf returns the program that listens on a TCP port */
export function checkProxy({ isUp, version, problem, busyPort }: LocalProxy, holderOf = listenerAt): Finding {
  const { ok, warning } = about(NAME);
  if (problem === "" && isUp) return ok("serving", say`HAProxy ${version} serves ports 80 and 443`);
  if (problem === "") return warning("starting", "HAProxy has not started yet");
  // Unlike the daemon in its sandbox, root may see whose socket it is.
  const holder = busyPort && holderOf(busyPort);
  if (!holder) return warning("reported", problem);
  const advice = "stop that program, or move it to another port; the HTTPS proxy then starts by itself";
  return warning("port-in-use", say`port ${busyPort} is in use by ${holder}`, advice);
}

function listenerAt(port: number): string | undefined {
  const found = portHolders(port).find(({ protocol, process }) => protocol === "tcp" && process)?.process;
  return found && `${found.name} (process ${found.pid})`;
}
