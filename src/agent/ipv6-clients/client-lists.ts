/**
 * The relay's own check of `tswarm.allow-from`. The kernel refuses strangers first, but one may connect while the host's
 * rules are flushed, and be relayed just after they are back.
 */
import { networkInterfaces } from "node:os";
import { PAIRED_RANGE } from "../../../overlay/paired-ipv6.js";
import { isListed } from "../../model/network/address.js";
import { hasAddress, type TransportPort } from "../../model/network/allow-lists.js";
import { portClients } from "../../model/network/task-allow-lists.js";

export interface ClientList {
  readonly allowFrom: string;
  readonly ports: readonly TransportPort[];
}

export type Admits = (port: TransportPort, client: string) => boolean;

/** The host's own programs pass, and its tasks are left to the kernel. */
export function admission(lists: readonly ClientList[] = []): Admits {
  const byPort = new Map(
    lists.flatMap(({ allowFrom, ports }) => {
      const clientsOfPort = portClients(allowFrom);
      const entries = ports.map((port) => [`${port.protocol}/${port.port}`, clientsOfPort(port)] as const);
      return entries.filter(([, clients]) => clients);
    }),
  );
  return ({ protocol, port }, client) => {
    const clients = byPort.get(`${protocol}/${port}`);
    const address = client.split("%")[0]!;
    if (!clients || hasAddress(clients, address)) return true;
    const own = Object.values(networkInterfaces()).flatMap((some = []) => some.map((one) => one.address));
    return isListed(address, [PAIRED_RANGE, ...own]);
  };
}
