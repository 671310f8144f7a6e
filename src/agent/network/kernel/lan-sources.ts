/** Reads from which addresses a task answers through the macvlan and ipvlan links that its engine has added. */
import { AF_INET } from "../../../../native-bindings/libc.js";
import { RouteSocket } from "../../../../native-bindings/route/index.js";
import { MAIN_TABLE } from "../../../../overlay/expected-objects.js";
import { LAN_TYPES } from "../../../../overlay/lan-links.js";
import type { LanSource } from "../rules/sandbox-rules.js";

/** The thread must be inside the sandbox. @returns the most specific route first */
export function readLanSources(): LanSource[] {
  using socket = RouteSocket.open();
  const links = socket.links().filter(({ kind = "" }) => LAN_TYPES.includes(kind));
  const own = socket.addresses({ family: AF_INET }).filter((one) => links.some(({ index }) => index === one.linkIndex));
  const lengthOf = ({ clients }: LanSource): number => Number(clients.split("/")[1]);
  return socket
    .routes({ family: AF_INET, table: MAIN_TABLE })
    .flatMap(({ destination, linkIndex, preferredSource }) => {
      const first = own.find((one) => one.linkIndex === linkIndex);
      return first ? { clients: destination, address: preferredSource ?? first.address } : [];
    })
    .sort((a, b) => lengthOf(b) - lengthOf(a));
}
