/** Reports the drift between the wanted IPsec state and the kernel's. The report contains no key material. All functions are pure. */
import {
  type Association,
  formatSpi,
  type ObservedAssociation,
  type Policy,
  xfrm,
} from "../native-bindings/xfrm/index.js";
import { expectedPeers, forwardingGuards } from "./expected.js";
import { isOurAssociation, isOurPolicy } from "./identity.js";
import { associationId, type ObservedIpsec, policyKey, sameAssociation, samePolicy } from "./plan.js";
import type { IpsecWanted } from "./wanted.js";

export interface IpsecDrift {
  readonly kind: "association" | "policy" | "guard";
  readonly key: string;
  readonly wanted?: string;
  readonly found?: string;
  readonly state: "present" | "missing" | "different" | "extra";
  /** The network that the object is for; most serve all encrypted networks. */
  readonly networkId?: string;
}

export function compareIpsec(observed: ObservedIpsec, wanted: IpsecWanted): readonly IpsecDrift[] {
  const peers = expectedPeers(wanted);
  return [
    ...compareAssociations(
      observed.associations.filter(isOurAssociation),
      peers.flatMap(({ receiving, sending }) => [...receiving, sending]),
      wanted.localAddress,
    ),
    ...comparePolicies(
      // Policies for marked datagrams are left out: they exist only while an association of the second generation is in use.
      observed.policies.filter((policy) => isOurPolicy(policy) && policy.mark === undefined),
      [...forwardingGuards(wanted), ...peers.map(({ policy }) => policy)],
    ),
  ];
}

/**
 * Builds the report's row for the guard that drops unencrypted datagrams in one direction.
 * @param dropped how many it has dropped; undefined when it is not there
 */
export function guardDrift(direction: "sent" | "received", dropped: bigint | undefined, networkId = ""): IpsecDrift {
  return {
    kind: "guard",
    key: `what is ${direction}`,
    wanted: "drops unencrypted packets",
    found: dropped === undefined ? "" : `dropped ${dropped}`,
    state: dropped === undefined ? "missing" : "present",
    ...(networkId !== "" && { networkId }),
  };
}

function compareAssociations(
  found: readonly ObservedAssociation[],
  wanted: readonly Association[],
  localAddress: string,
): readonly IpsecDrift[] {
  const byId = new Map<string, ObservedAssociation[]>();
  for (const one of found) byId.set(associationId(one), [...(byId.get(associationId(one)) ?? []), one]);
  const rows = wanted.map((association): IpsecDrift => {
    const generations = byId.get(associationId(association));
    byId.delete(associationId(association));
    const row = { kind: "association", key: nameOf(association, localAddress), wanted: "rfc4106(gcm(aes))" } as const;
    if (!generations) return { ...row, state: "missing" };
    const matches = generations.some((one) => sameAssociation(one, association));
    return { ...row, found: usageOf(generations), state: matches ? "present" : "different" };
  });
  const rest = [...byId.values()].map(
    (generations): IpsecDrift => ({
      kind: "association",
      key: nameOf(generations[0]!, localAddress),
      found: usageOf(generations),
      state: "extra",
    }),
  );
  return [...rows, ...rest];
}

function comparePolicies(found: readonly Policy[], wanted: readonly Policy[]): readonly IpsecDrift[] {
  const byKey = new Map(found.map((policy) => [policyKey(policy), policy]));
  const rows = wanted.map((policy): IpsecDrift => {
    const existing = byKey.get(policyKey(policy));
    byKey.delete(policyKey(policy));
    const row = { kind: "policy", key: subjectOf(policy), wanted: describe(policy) } as const;
    if (!existing) return { ...row, state: "missing" };
    return { ...row, found: describe(existing), state: samePolicy(existing, policy) ? "present" : "different" };
  });
  const rest = [...byKey.values()].map(
    (policy): IpsecDrift => ({
      kind: "policy",
      key: subjectOf(policy),
      found: describe(policy),
      state: "extra",
    }),
  );
  return [...rows, ...rest];
}

function nameOf({ source, destination, spi }: Association, localAddress: string): string {
  return `${formatSpi(spi)} ${source === localAddress ? `to ${destination}` : `from ${source}`}`;
}

function usageOf(associations: readonly ObservedAssociation[]): string {
  return `${associations.reduce((sum, { usage }) => sum + usage.packets, 0n)} packets`;
}

function subjectOf({ direction, selector }: Policy): string {
  return direction === xfrm.XFRM_POLICY_FWD ? "what is forwarded" : `to ${selector.destination}`;
}

function describe({ action, selector, templates }: Policy): string {
  if (action === xfrm.XFRM_POLICY_BLOCK) return `drops forged packets to port ${selector.destinationPort}`;
  return templates.map(({ spi }) => `encrypt with ${formatSpi(spi)}`).join(", ");
}
