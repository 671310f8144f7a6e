/** Words a command for a host without ssh, since a manager has no login to that host. The module is pure. */
import { nodeName } from "../../model/nodes/node-name.js";
import { splitWords } from "../../model/text/split-words.js";
import { hostCommand } from "../../operations/nodes/host-command.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { WordedProblem } from "../problem.js";

/** Webhooks get these keys, which are documented and must not change. */
export interface HostStep {
  readonly name: string;
  /** The command line as it is typed on that host. */
  readonly command: string;
}

/** Undoes what `onHost` has added. @returns undefined for a command that runs anywhere */
export function hostStepOf({ nodes }: ClusterSnapshot, { subject, command }: WordedProblem): HostStep | undefined {
  const [first, ...others] = [...nodes.values()].flatMap((node) => {
    const address = node.status?.addr ?? "";
    const login = hostCommand(node, address, "");
    return command.startsWith(login) ? { node, address, rest: command.slice(login.length) } : [];
  });
  const words = first && splitWords(first.rest);
  if (!first || !words) return undefined;
  // Several nodes may have had one address, as when a host has joined again.
  const owner = others.length === 0 ? first : [first, ...others].find(({ node }) => node.id === subject.id);
  // ssh joins its arguments with spaces, and gives them to the host's shell.
  return { name: owner ? nodeName(owner.node) : first.address, command: words.join(" ") };
}
