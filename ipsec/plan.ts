/**
 * Plans the steps from the kernel's associations and policies to the wanted ones, in an order that loses no packet: inbound
 * associations come first, an outbound association exists before a policy refers to it, and unused ones are removed last.
 */
import type { Association, ObservedAssociation, Policy } from "../native-bindings/xfrm/index.js";
import { expectedPeers, forMarked, forwardingGuards } from "./expected.js";
import { GENERATIONS, generationOf, isExpiring, MARKED } from "./generation.js";
import { isOurAssociation, isOurPolicy } from "./identity.js";
import type { IpsecWanted } from "./wanted.js";

export interface ObservedIpsec {
  readonly associations: readonly ObservedAssociation[];
  readonly policies: readonly Policy[];
}

export type IpsecStep =
  | { readonly kind: "add-association" | "remove-association"; readonly association: Association }
  | { readonly kind: "set-policy" | "remove-policy"; readonly policy: Policy };

export interface IpsecPlan {
  /** The steps that create what has to exist before packets of new peers and keys arrive. */
  readonly extend: readonly IpsecStep[];
  /** The steps that remove unused policies and associations. Packets in flight may still need an association for a moment. */
  readonly trim: readonly IpsecStep[];
  /** Whether frames have to be marked, after {@link extend}: see {@link ./generation.ts}. */
  readonly marks: boolean;
}

/**
 * Compares the observed associations and policies with the wanted ones, and returns the steps that reconcile them.
 * @param wanted absent where the node has no encrypted network
 */
export function planIpsec(observed: ObservedIpsec, wanted: IpsecWanted | undefined): IpsecPlan {
  const found = new Associations(observed.associations.filter(isOurAssociation));
  const policies = new Map(observed.policies.filter(isOurPolicy).map((policy) => [policyKey(policy), policy]));
  const peers = wanted ? expectedPeers(wanted) : [];
  const receiving = peers.flatMap((peer) => peer.receiving.flatMap((one) => found.receive(one)));
  const sending = peers.map((peer) => found.send(peer.sending));
  const wantedPolicies = peers.flatMap(({ policy }, index) =>
    sending[index]!.generation === MARKED ? [policy, forMarked(policy)] : [policy],
  );
  const guards = wanted ? forwardingGuards(wanted) : [];
  const extend = [
    ...receiving,
    ...sending.flatMap(({ steps }) => steps),
    ...[...guards, ...wantedPolicies].flatMap((policy) => policySteps(policy, policies)),
  ];
  return {
    extend,
    trim: [
      ...[...policies.values()].map((policy) => ({ kind: "remove-policy", policy }) as const),
      ...found.rest().map((association) => ({ kind: "remove-association", association }) as const),
    ],
    marks: sending.some(({ generation }) => generation === MARKED),
  };
}

/** The steps that install an outbound association, and the generation that it has afterwards. */
interface OutboundPlan {
  readonly generation: number;
  readonly steps: readonly IpsecStep[];
}

/** The associations that were found, less those that are still needed. */
class Associations {
  readonly #byId = new Map<string, ObservedAssociation[]>();
  readonly #kept = new Set<string>();

  constructor(found: readonly ObservedAssociation[]) {
    for (const association of found) {
      const id = associationId(association);
      const list = this.#byId.get(id);
      if (list) list.push(association);
      else this.#byId.set(id, [association]);
    }
  }

  receive(wanted: Association): readonly IpsecStep[] {
    const id = associationId(wanted);
    // Two of some 2^32 SPIs may be equal: then the first one stays, and the other peer is heard after the next rotation of the keys.
    if (this.#kept.has(id)) return [];
    this.#kept.add(id);
    const found = this.#byId.get(id) ?? [];
    this.#byId.delete(id);
    if (found.length === 1 && sameAssociation(found[0]!, wanted) && found[0]!.mark === undefined) return [];
    return [...found.map(removal), { kind: "add-association", association: wanted }];
  }

  send(wanted: Association): OutboundPlan {
    const id = associationId(wanted);
    if (this.#kept.has(id)) return { generation: 0, steps: [] };
    this.#kept.add(id);
    const found = this.#byId.get(id) ?? [];
    const usable = found.filter((one) => sameAssociation(one, wanted) && generationOf(one) >= 0);
    const foreign = found.filter((one) => !usable.includes(one));
    const fresh = usable.find((one) => !isExpiring(one));
    const expiring = usable.filter((one) => one !== fresh);
    if (fresh) {
      this.#byId.set(id, expiring);
      return { generation: generationOf(fresh), steps: foreign.map(removal) };
    }
    this.#byId.delete(id);
    // If both generations are past the soft limit, which takes hours without an agent, one has to be removed first.
    const used = new Set(expiring.slice(0, GENERATIONS.length - 1).map(generationOf));
    const generation = GENERATIONS.findIndex((_, one) => !used.has(one));
    const mark = GENERATIONS[generation]!;
    return {
      generation,
      steps: [
        ...[...foreign, ...expiring.slice(GENERATIONS.length - 1)].map(removal),
        { kind: "add-association", association: { ...wanted, mark } },
      ],
    };
  }

  rest(): readonly ObservedAssociation[] {
    return [...this.#byId.values()].flat();
  }
}

function removal(association: Association): IpsecStep {
  return { kind: "remove-association", association };
}

function policySteps(wanted: Policy, found: Map<string, Policy>): readonly IpsecStep[] {
  const key = policyKey(wanted);
  const existing = found.get(key);
  found.delete(key);
  return existing && samePolicy(existing, wanted) ? [] : [{ kind: "set-policy", policy: wanted }];
}

export function associationId({ destination, spi }: Association): string {
  return `${spi} ${destination}`;
}

export function policyKey({ selector, mark }: Policy): string {
  const { source, sourcePrefixLength, destination, destinationPrefixLength } = selector;
  const { protocol, sourcePort, destinationPort } = selector;
  const addresses = `${source}/${sourcePrefixLength} ${destination}/${destinationPrefixLength}`;
  return `${addresses} ${protocol} ${sourcePort} ${destinationPort} ${mark?.value ?? 0}`;
}

/** Whether two associations do the same, whatever their marks. */
export function sameAssociation(one: Association, other: Association): boolean {
  return (
    one.source === other.source &&
    one.mode === other.mode &&
    one.interfaceId === other.interfaceId &&
    one.aead !== undefined &&
    other.aead !== undefined &&
    one.aead.name === other.aead.name &&
    one.aead.icvBits === other.aead.icvBits &&
    Buffer.compare(one.aead.key, other.aead.key) === 0
  );
}

export function samePolicy(one: Policy, other: Policy): boolean {
  const [first, ...more] = one.templates;
  const [wanted] = other.templates;
  return (
    one.action === other.action &&
    one.priority === other.priority &&
    first !== undefined &&
    wanted !== undefined &&
    more.length === 0 &&
    first.spi === wanted.spi &&
    first.source === wanted.source &&
    first.destination === wanted.destination &&
    first.mode === wanted.mode
  );
}
