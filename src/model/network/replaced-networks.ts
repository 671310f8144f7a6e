/**
 * A network's settings cannot change, so a deployment replaces the network. The old one gets another name, and stays for
 * the tasks that still run on it and for an undo. The module is pure.
 */
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { MAX_NAME_LENGTH } from "../object-name.js";

/**
 * The leader registers this extension with the first network of a stack that has to follow its file. An older network may
 * have differed from its file for years.
 */
export const FOLLOWED_NETWORKS = "tswarm.followed-networks";

export const RENAME_ADVICE = 'to get a new network, give it a different "name:" in the Compose file';

type NamedNetwork = { readonly id: string; readonly name: string };

export function isRetired({ id, name }: NamedNetwork): boolean {
  return name.endsWith(suffixOf(id));
}

export function retired(network: Network): Network {
  const { id, spec } = network;
  const annotations = spec!.annotations!;
  if (isRetired({ id, name: annotations.name })) return network;
  const suffix = suffixOf(id);
  const name = annotations.name.slice(0, MAX_NAME_LENGTH - suffix.length) + suffix;
  return { ...network, spec: { ...spec!, annotations: { ...annotations, name } } };
}

/** Returns whether two networks have had one name, which one of them has given up. */
export function areVersionsOfOneNetwork(one: Network, other: Network): boolean {
  const nameOf = ({ spec }: Network): string | undefined => spec?.annotations?.name;
  const stemOf = (network: Network): string => nameOf(retired(network))!.slice(0, -suffixOf(network.id).length);
  const hasRetired = [one, other].some((network) => retired(network) === network);
  return hasRetired && stemOf(one) === stemOf(other);
}

function suffixOf(id: string): string {
  return `-old-${id.slice(0, 6)}`;
}
