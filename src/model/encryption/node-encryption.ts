/** Determines by what a node can encrypt networks, from what it reports about itself. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeDescription } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ENCRYPTION_LABEL, ENCRYPTION_PROBLEM_LABEL, isTswarmAgent } from "../labels/node-labels.js";
import type { Encryption } from "./network-encryption.js";

export const ENCRYPTION_NAMES: Readonly<Record<Encryption, string>> = { ipsec: "IPsec", wireguard: "WireGuard" };

/**
 * Whether the node supports all of these encryptions. Docker's engines support only IPsec, without reporting it.
 */
export function canEncrypt({ description }: Pick<Node, "description">, wanted: readonly Encryption[]): boolean {
  if (!isTswarmAgent(description)) return !wanted.includes("wireguard");
  const known = description?.engine?.labels[ENCRYPTION_LABEL]?.split(",") ?? [];
  return wanted.every((one) => known.includes(one));
}

/** Explains why none of the nodes supports an encryption. @returns undefined when one of them can */
export function encryptionAdvice(encryption: Encryption, nodes: readonly Node[]): string | undefined {
  if (nodes.some((node) => canEncrypt(node, [encryption]))) return undefined;
  const problems = nodes.flatMap(({ description }) => {
    const problem = encryptionProblemOf(encryption, description);
    return problem === undefined ? [] : [{ hostname: description?.hostname ?? "", problem }];
  });
  const [first] = problems.sort((a, b) => (a.hostname < b.hostname ? -1 : 1));
  const start = `no node supports ${ENCRYPTION_NAMES[encryption]} encryption`;
  if (!first) return `${start}: install this version of tswarm on the nodes too`;
  const isCommon = problems.every(({ problem }) => problem === first.problem);
  return `${start}: ${isCommon ? "" : `on ${first.hostname} `}${first.problem}`;
}

/** Returns the reason that a node gives for lacking an encryption. */
export function encryptionProblemOf(
  encryption: Encryption,
  description: NodeDescription | undefined,
): string | undefined {
  const start = `${encryption}: `;
  const problems = description?.engine?.labels[ENCRYPTION_PROBLEM_LABEL]?.split("; ") ?? [];
  return problems.find((problem) => problem.startsWith(start))?.slice(start.length);
}
