/** Asks a manager how many addresses of a network are in use. It also counts those that the client may not see. */
import { ControlService } from "../api/generated/docker/swarmkit/v1/control.js";
import { NetworkAddressUse, type NetworkAddressUse_Subnet } from "../api/generated/tswarm/v1/address_use.js";
import { ADDRESS_USE_TYPE, type AddressUse, familyOf } from "../model/network/address-use.js";
import type { Connection } from "./connection.js";
import { unlessFailed } from "./failure.js";

export type SubnetUse = NetworkAddressUse_Subnet;

/** @returns none for a network whose addresses the cluster does not allocate, and where Docker's manager answers */
export async function readSubnetUse(connection: Connection, networkId: string): Promise<readonly SubnetUse[]> {
  const appdata = { typeUrl: ADDRESS_USE_TYPE, value: Buffer.alloc(0) };
  const answer = await unlessFailed(connection.call(ControlService.getNetwork, { networkId, name: "", appdata }));
  const extra = answer?.network?.extra;
  return extra?.typeUrl === ADDRESS_USE_TYPE ? NetworkAddressUse.decode(extra.value).subnets : [];
}

/** Adds up the subnets of each family, as the metrics do. */
export function useByFamily(subnets: readonly SubnetUse[]): readonly AddressUse[] {
  return ([4, 6] as const).flatMap((family) => {
    const own = subnets.filter(({ subnet }) => familyOf(subnet) === family);
    const total = (key: "used" | "limit"): number => own.reduce((sum, one) => sum + one[key], 0);
    return total("limit") > 0 ? { family, used: total("used"), limit: total("limit") } : [];
  });
}
