/** Tells whether a node runs containers, and why not. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ENGINE_LABEL, ENGINE_PROBLEM_LABEL, isTswarmAgent } from "../../model/labels/node-labels.js";

export interface NodeEngine {
  /** The engine and its version: "docker 28.5.2"; empty when no engine answers. */
  readonly engine: string;
  /** The reason why the node runs no containers; empty when it runs them, or was configured to run none. */
  readonly engineProblem: string;
}

export const NO_ENGINE: NodeEngine = { engine: "", engineProblem: "" };

export function engineOf({ description }: Node): NodeEngine {
  const { labels = {}, plugins = [], engineVersion = "" } = description?.engine ?? {};
  // A node of Docker's own is itself an engine; a node that names no network drivers is neither Docker's nor tswarm's.
  if (!isTswarmAgent(description) && plugins.some(({ type }) => type === "Network")) {
    return { engine: `docker ${engineVersion}`, engineProblem: "" };
  }
  return { engine: labels[ENGINE_LABEL] ?? "", engineProblem: labels[ENGINE_PROBLEM_LABEL] ?? "" };
}

/** Formats the result for people: "docker 28.5.2", "no", or "no: …" with the reason. */
export function containersText({ engine, engineProblem }: NodeEngine): string {
  return engineProblem === "" ? engine || "no" : `no: ${engineProblem}`;
}

/** Returns the reason, if any, why a ready node that has an engine runs no containers. A node that has none may be meant for processes. */
export function unfitEngine(node: Node): readonly string[] {
  const { engine, engineProblem } = engineOf(node);
  const isUnfit = node.status?.state === NodeState.READY && engine !== "" && engineProblem !== "";
  return isUnfit ? [`cannot run containers: ${engineProblem}`] : [];
}
