/** Words a problem of the data plane for the node's log. Pure. */
import type { DataPlaneProblem } from "./data-plane-protocol.js";

/** @param taskName that of the task whose id is the problem's place, if there is one */
export function problemLine({ place, text }: DataPlaneProblem, taskName: string | undefined): string {
  const subject = taskName ? `task ${taskName}` : place === "host" ? "the host" : JSON.stringify(place);
  return `network setup on this node failed for ${subject}: ${text}`;
}
