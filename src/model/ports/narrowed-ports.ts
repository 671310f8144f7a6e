/** Compares who may call the ports of the routing mesh in two versions of a service's row. The module is pure. */
import type { ServiceRow } from "../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../async/get-or-add.js";
import type { TransportPort } from "../network/allow-lists.js";
import { type AddressRun, subtractRuns } from "../network/ip-ranges.js";
import { portClients } from "../network/task-allow-lists.js";
import { type RowPort, rowPorts } from "./publish-rows.js";

export type MeshPorts = Pick<ServiceRow, "ports" | "restricted" | "guarded">;

type Clients = readonly AddressRun[];

/** Returns a name such as "8080/tcp". */
export function publishedName({ publishedPort, protocol }: Pick<RowPort, "publishedPort" | "protocol">): string {
  return `${publishedPort}/${protocol}`;
}

/**
 * Returns the names of the ports on which a node with the earlier row may admit somebody whom the later row refuses.
 * A limited port that is new is among them, because the node may know its number from an even earlier row.
 */
export function narrowedPorts(before: MeshPorts, after: MeshPorts): readonly string[] {
  const earlier = new Map(rowPorts(before).map((port) => [publishedName(port), port]));
  const [clientsBefore, clientsAfter] = [clientsOfPorts(before), clientsOfPorts(after)];
  // The ports of a range share their lists, which may be long.
  const compared = new Map<Clients, Map<Clients, boolean>>();
  const losesClients = (was: Clients | undefined, now: Clients | undefined): boolean => {
    if (!was || !now) return now !== undefined;
    const known = getOrAdd(compared, was, () => new Map<Clients, boolean>());
    return getOrAdd(known, now, () => subtractRuns(was, now).length > 0);
  };
  const narrowed: string[] = [];
  for (const port of rowPorts(after)) {
    const name = publishedName(port);
    const was = earlier.get(name);
    earlier.delete(name);
    const { addresses } = port;
    const losesAddresses = addresses && (was?.addresses?.some((one) => !addresses.includes(one)) ?? true);
    if (losesAddresses || losesClients(was && clientsBefore(was), clientsAfter(port))) narrowed.push(name);
  }
  return [...narrowed, ...earlier.keys()];
}

function clientsOfPorts({ guarded }: MeshPorts): (port: RowPort) => Clients | undefined {
  const clientsOf = portClients(guarded?.allowFrom);
  return ({ protocol, publishedPort }) =>
    clientsOf({ protocol: protocol as TransportPort["protocol"], port: publishedPort });
}
