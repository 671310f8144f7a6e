/** Reads and writes what the allocator stores in a network's object: its subnets, its VXLAN id, and which addresses are spare. */
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { nodeLocalDriver } from "../../model/network/node-local-networks.js";
import { AllocationError } from "./allocation-error.js";

export const VNI_OPTION = "com.docker.network.driver.overlay.vxlanid_list";
/** The option that lists the spare offsets in the range of each subnet, as in "10.0.1.0/24=192-254;fd00:1::/64=…". See `offset-pool.ts`. */
const SPARE_OPTION = "tswarm.spare";

export function isNetworkAllocated(network: Network): boolean {
  const local = nodeLocalDriver(network);
  if (local !== undefined) return network.driverState?.name === local;
  return readVni(network.driverState?.options) !== undefined && (network.ipam?.configs.length ?? 0) > 0;
}

/**
 * Reads the VXLAN id from a network's driver options; undefined when none is set.
 * @throws AllocationError when the option is no VXLAN id
 */
export function readVni(options: Readonly<Record<string, string>> | undefined): number | undefined {
  const text = options?.[VNI_OPTION];
  if (text === undefined || text === "") return undefined;
  const vni = Number(text.split(",")[0]);
  if (!isVni(vni)) throw new AllocationError(`"${text}" is not a VXLAN ID`);
  return vni;
}

/** Reads all VXLAN ids of a network; Docker gives it one for each subnet. */
export function readVnis(options: Readonly<Record<string, string>> | undefined): readonly number[] {
  return [...new Set((options?.[VNI_OPTION] ?? "").split(",").map(Number).filter(isVni))];
}

function isVni(value: number): boolean {
  return Number.isInteger(value) && value >= 1 && value < 2 ** 24;
}

/** What is stored in a network that is local to the nodes: its driver's name, and no subnet. Docker's engines want the empty IPAM. */
export function nodeLocalRecord(driver: string): Pick<Network, "ipam" | "driverState"> {
  return { driverState: { name: driver, options: {} }, ipam: { driver: { name: "", options: {} }, configs: [] } };
}

/** The spare addresses as they were written; "" when there is no list, as Docker's leaders leave it. */
export function spareOf(network: Network): string {
  return network.ipam?.driver?.options[SPARE_OPTION] ?? "";
}

/** Returns the spare addresses of each subnet. */
export function spareBySubnet(network: Network): ReadonlyMap<string, string> {
  const parts = spareOf(network).split(";");
  return new Map(
    parts.flatMap((part): [string, string][] => {
      const [subnet, spare] = part.split("=");
      return subnet && spare ? [[subnet, spare]] : [];
    }),
  );
}

export function withSpare(network: Network, spare: string): Network {
  const { [SPARE_OPTION]: _, ...options } = network.ipam?.driver?.options ?? {};
  const driver = {
    name: network.ipam?.driver?.name ?? "default",
    options: spare === "" ? options : { ...options, [SPARE_OPTION]: spare },
  };
  return { ...network, ipam: { configs: network.ipam?.configs ?? [], driver } };
}

/**
 * Provides networks in the form in which nodes and tasks carry them: without what concerns the allocator alone, and as one object that is shared
 * by all of them.
 */
export class AttachedNetworks {
  readonly #known = new Map<string, Network>();

  of(network: Network): Network {
    const known = this.#known.get(network.id);
    const isSame =
      known?.spec === network.spec &&
      known?.driverState === network.driverState &&
      known?.ipam?.configs === network.ipam?.configs;
    if (known && isSame) return known;
    const attached = withSpare(network, "");
    this.#known.set(network.id, attached);
    return attached;
  }

  forget(networkId: string): void {
    this.#known.delete(networkId);
  }
}
