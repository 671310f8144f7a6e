/** Finds in an engine's description why it cannot run the containers of tasks. This module is pure. */

import { OCI_RUNTIME } from "../../../model/nodes/oci-runtime.js";
import { unsupportedEngine, unsupportedText } from "../../../model/nodes/unsupported-engines.js";
import type { EngineInfo } from "../../engine/engine-types.js";
import { defaultRuntime } from "./default-runtime.js";

/** Returns the cause and what to do; undefined when only a container can tell. */
export function evidentProblem(info: EngineInfo): string | undefined {
  const kind = unsupportedEngine(info);
  if (kind) return unsupportedText(kind);
  if (!Object.hasOwn(info.Runtimes ?? {}, OCI_RUNTIME)) {
    return `the runtime ${OCI_RUNTIME} is not registered with the Docker Engine; on the node, run "tswarmd engine-setup"`;
  }
  const runtime = defaultRuntime(info);
  return "problem" in runtime ? runtime.problem : undefined;
}

/** Names, virtual IPs and published ports are made by the kernel in the task's namespace. */
export const OWN_NETWORK_STACK =
  'the default runtime has a network stack of its own, in which service names and virtual IPs do not work; for gVisor, set "runtimeArgs": ["--network=host"] in daemon.json';

/** The limit on an engine's message in a label of the node. */
const MAX_FAILURE_LENGTH = 400;

/** Adds the likely cause to a failed proof. @param ownPath the path of this node's runtime */
export function explainFailure(failure: string, info: EngineInfo, stateDir: string, ownPath: string): string {
  if (failure === OWN_NETWORK_STACK) return failure;
  const path = info.Runtimes?.[OCI_RUNTIME]?.path;
  if (path !== ownPath) {
    return `the Docker Engine's runtime ${OCI_RUNTIME} is ${path}, which belongs to another state directory; on the node, run "tswarmd engine-setup --state-dir ${stateDir}"`;
  }
  const line = failure.replaceAll(/\s+/g, " ").trim().slice(0, MAX_FAILURE_LENGTH);
  if (line.includes(ownPath)) return `${line}; on the node, run "tswarmd engine-setup"`;
  const runtime = defaultRuntime(info);
  const program = "command" in runtime ? runtime.command[0] : "runc";
  // The engine asks the runtime tswarm for its features only when it loads its configuration, which was before the agent could follow it.
  const reload = program === "runc" ? "" : ', or run "systemctl reload docker" if the default runtime has changed';
  return `${line}; check that ${program} works and is new enough for Docker Engine ${info.ServerVersion}${reload}`;
}

/** Whether two failures differ only in the ids of containers and processes. */
export function isSameFailure(one: string, other: string): boolean {
  const withoutIds = (text: string) => text.replaceAll(/\b[\da-f]{64}\b|(?<=\/|pid )\d+\b/g, "");
  return withoutIds(one) === withoutIds(other);
}
