/** Checks the HTTPS proxy of a node that is chosen to run it. The node works without it, so nothing here is a failure. */
import type { LocalProxy } from "../../api/generated/tswarm/v1/node.js";
import type { Finding } from "./report.js";
import { portHolders } from "./security/processes.js";

/** The check's name in JSON, where programs look for it. */
const NAME = "ingress proxy";

/** Gives the check the name that the report shows to people. */
export function withShownName(finding: Finding): Finding {
  return finding.name === NAME ? { ...finding, name: "HTTPS proxy" } : finding;
}

/** @param holderOf returns the program that listens on a TCP port */
export function checkProxy({ isUp, version, problem }: LocalProxy, holderOf = listenerAt): Finding {
  if (problem === "") {
    return isUp
      ? { name: NAME, state: "pass", reason: `HAProxy ${version} serves ports 80 and 443`, remedy: "" }
      : { name: NAME, state: "warn", reason: "HAProxy has not started yet", remedy: "" };
  }
  // Unlike the daemon in its sandbox, root may see whose socket it is.
  const port = /^port (\d+) is in use/.exec(problem)?.[1];
  const holder = port && holderOf(Number(port));
  if (!holder) return { name: NAME, state: "warn", reason: problem, remedy: "" };
  const remedy = "stop that program, or move it to another port; the HTTPS proxy then starts by itself";
  return { name: NAME, state: "warn", reason: `port ${port} is in use by ${holder}`, remedy };
}

function listenerAt(port: number): string | undefined {
  const found = portHolders(port).find(({ protocol, process }) => protocol === "tcp" && process)?.process;
  return found && `${found.name} (process ${found.pid})`;
}
