/** Words where the DNS records of a name have to lead, so that the CA finds the proxies. The module is pure. */

import type { Node } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { CertificateCause as Cause, type CertificateProblem } from "../../../../api/generated/tswarm/v1/ingress.js";
import { isPublicAddress } from "../../../../model/network/public-address.js";
import {
  innerAddress,
  seemsInLan,
  setAddressCommand,
  visitorAddress,
} from "../../../../model/network/visitor-address.js";
import { nodeNameOrId } from "../../../../model/nodes/node-name.js";
import { compareBytes, firstFew } from "../../../../model/text/format.js";
import { problemOf } from "./problems.js";

const MAX_NAMED = 3;

export interface RecordTarget {
  /** Those that the advice names; none if they are unknown. */
  readonly addresses: readonly string[];
  /** Completes "point the record at". */
  readonly text: string;
  /** The clauses that end the advice where the addresses are unknown. */
  readonly unknown: readonly string[];
}

/** @param isPublicCa whether the CA is known to be on the internet, where no private address leads to a node */
export function recordTarget(proxies: readonly Node[], isPublicCa: boolean): RecordTarget {
  const usable = (found: readonly (string | undefined)[]): readonly string[] =>
    [...new Set(found.flatMap((address) => address || []))]
      .filter((address) => !isPublicCa || isPublicAddress(address))
      .sort();
  const known = usable(proxies.map(visitorAddress));
  const addresses = known.length > 0 ? known : usable(proxies.filter(seemsInLan).map(innerAddress));
  if (addresses.length > 0) return { addresses, text: `a proxy node (${firstFew(addresses, MAX_NAMED)})`, unknown: [] };

  const nodes = proxies.toSorted((a, b) => compareBytes(nodeNameOrId(a), nodeNameOrId(b)));
  const [first] = nodes;
  if (!first) return { addresses, text: "a proxy node", unknown: [] };
  const inner = usable(nodes.map(innerAddress));
  const unknown = [
    `no public address is known for ${firstFew(nodes.map(nodeNameOrId), MAX_NAMED)}`,
    ...(inner.length > 0 ? [`a public CA cannot connect to the private address ${firstFew(inner, MAX_NAMED)}`] : []),
    `to set the address of a node, run "${setAddressCommand(first, nodes)}"`,
  ];
  return { addresses, text: "the public address of a proxy node", unknown };
}

/** Adds the addresses to a problem of the CA whose remedy is a DNS record. */
export function withRecordTarget(problem: CertificateProblem, { text, unknown }: RecordTarget): CertificateProblem {
  if (![Cause.CERTIFICATE_NO_ADDRESS, Cause.CERTIFICATE_POINTS_ELSEWHERE].includes(problem.cause)) return problem;
  const remedy = [problem.remedy, `the name has to lead to ${text}`, ...unknown].join("; ");
  return problemOf(problem.cause, problem.text, remedy);
}
