/** Counts the addresses of the network, or of the networks of the service. The module is pure. */
import { networkIdsOf } from "../../../diagnosis/network/filling-networks.js";
import { type AddressUse, scarcest } from "../../../model/network/address-use.js";
import { networkName } from "../../../operations/objects.js";
import { addressUseIn } from "../../../operations/snapshot/address-use.js";
import type { Evidence } from "./evidence.js";

export interface NetworkUse extends AddressUse {
  readonly network: string;
}

export function addressesOf({ snapshot, subject }: Evidence): readonly NetworkUse[] {
  const ids = subject.kind === "network" ? [subject.id] : [...networkIdsOf(snapshot, subject.id)];
  return ids.flatMap((id) => {
    const network = snapshot.networks.get(id);
    const use = network && scarcest(addressUseIn(snapshot, network));
    return use ? { ...use, network: networkName(network) } : [];
  });
}
