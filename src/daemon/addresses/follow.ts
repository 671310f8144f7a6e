/** Updates addresses that were chosen by an interface's name to those that the interface has now. Pure. */
import { isIPv4 } from "node:net";
import { scopeOf } from "../../model/network/address.js";
import { withoutAbsent } from "../options.js";
import type { NodeSettings } from "../state/membership.js";
import {
  type AddressInterfaces,
  formatHostPort,
  type NodeAddresses,
  parseHostPort,
  type RequestedAddresses,
} from "./choose.js";
import type { HostInterface } from "./interfaces.js";

export type AddressSettings = Pick<
  NodeSettings,
  "listenAddress" | "advertiseAddress" | "dataPathAddress" | "natAddress" | "interfaces"
>;

/**
 * Updates the addresses that were given by interface name, which may change with a DHCP lease or a failover. An address that the interface still has is
 * kept, and so is the last one while it has none.
 */
export function followInterfaces(configured: AddressSettings, interfaces: readonly HostInterface[]): AddressSettings {
  const { listen, advertise, dataPath } = configured.interfaces ?? {};
  return withoutAbsent<AddressSettings>({
    listenAddress: followed(configured.listenAddress, listen, interfaces),
    advertiseAddress: followed(configured.advertiseAddress, advertise, interfaces),
    dataPathAddress: followed(configured.dataPathAddress, dataPath, interfaces),
    interfaces: configured.interfaces,
  });
}

/** Returns the interfaces after new addresses were requested: a new request replaces the interface that was named before. */
export function interfacesAfter(
  before: AddressInterfaces | undefined,
  requested: RequestedAddresses,
  named: AddressInterfaces,
): AddressInterfaces {
  const kept = Object.entries(before ?? {}).filter(([role]) => !requested[role as keyof RequestedAddresses]);
  return { ...Object.fromEntries(kept), ...named };
}

function followed(
  address: string | undefined,
  name: string | undefined,
  interfaces: readonly HostInterface[],
): string | undefined {
  const link = interfaces.find((one) => one.name === name);
  const known = address === undefined ? undefined : parseHostPort(address);
  if (!link || !known || link.addresses.includes(known.host)) return address;
  const [fresh] = link.addresses.filter((one) => isIPv4(one) === isIPv4(known.host) && scopeOf(one) === "global");
  if (fresh === undefined) return address;
  return known.port === undefined ? fresh : formatHostPort(fresh, known.port);
}

/** Returns chosen addresses as they are stored. */
export function addressSettings({
  listen,
  advertise,
  dataPath,
  natAddress,
  interfaces,
}: NodeAddresses): AddressSettings {
  return withoutAbsent<AddressSettings>({
    listenAddress: listen,
    advertiseAddress: advertise,
    dataPathAddress: dataPath,
    natAddress,
    interfaces,
  });
}
