/** Tells whether a node runs containers, and why not. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ENGINE_LABEL, ENGINE_PROBLEM_LABEL, isDockerNode, isTswarmAgent } from "../../model/labels/node-labels.js";

export interface NodeEngine {
  /** The engine and its version: "docker 28.5.2"; empty when no engine answers. */
  readonly engine: string;
  /** The reason why the node runs no containers; empty when it runs them, or was configured to run none. */
  readonly engineProblem: string;
}

export const NO_ENGINE: NodeEngine = { engine: "", engineProblem: "" };

export function engineOf(node: Node): NodeEngine {
  const { labels = {}, engineVersion = "" } = node.description?.engine ?? {};
  // A node of Docker's own is itself an engine.
  if (agentOf(node) === "docker") return { engine: `docker ${engineVersion}`, engineProblem: "" };
  return { engine: labels[ENGINE_LABEL] ?? "", engineProblem: labels[ENGINE_PROBLEM_LABEL] ?? "" };
}

/** Names the program that runs a node's part of the cluster; empty for a node that has never registered. */
export function agentOf({ description }: Node): "docker" | "tswarm" | "" {
  // A node that names no network drivers is neither Docker's nor tswarm's.
  if (isDockerNode(description) && description?.engine?.plugins.some(({ type }) => type === "Network")) return "docker";
  return isTswarmAgent(description) ? "tswarm" : "";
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
