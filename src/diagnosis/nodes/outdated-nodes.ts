/** Explains a node whose release is too old for its cluster. This module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isTooOld, releaseOfNode } from "../../model/nodes/levels.js";
import { isOutdated } from "../../model/nodes/node-state.js";
import { upgradeCommand } from "../../operations/nodes/host-command.js";
import type { Problem } from "../problem.js";
import { nodeSubject } from "../wording.js";

/** @returns undefined unless the leader has found the node outdated. A node that is merely off has another problem. */
export function outdatedProblem(node: Node): Problem | undefined {
  if (!isOutdated(node)) return undefined;
  const runs = `the node runs tswarm ${releaseOfNode(node.description)}`;
  const about = { key: `node/${node.id}/version`, kind: "node-version", subject: nodeSubject(node) } as const;
  const command = upgradeCommand(node);
  if (isTooOld(node.description)) {
    const cause = `${runs}, which is more than one release behind the managers; the cluster counts the node as down until you upgrade it`;
    return { ...about, severity: "error", summary: "the managers refuse the node's version", cause, command };
  }
  const cause = `${runs}, and has missed the cluster's upgrade; its present tasks keep running`;
  return { ...about, severity: "warning", summary: "the node gets no new tasks until it is upgraded", cause, command };
}
