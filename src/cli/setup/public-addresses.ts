/** Ends setup with the addresses by which visitors reach the nodes, and saves those that only the logins show. */
import { isIPv4 } from "node:net";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { SshHost } from "../../client/ssh/host.js";
import { loginAddresses } from "../../client/ssh/login-address.js";
import { isPublicAddress } from "../../model/network/public-address.js";
import { innerAddress, PUBLIC_ADDRESS_LABEL, visitorAddress } from "../../model/network/visitor-address.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { changeNode } from "../../operations/nodes/change-node.js";
import { byName, listNodes, nodeName } from "../../operations/objects.js";
import { unknownAddressNote } from "../node/unknown-address.js";
import { printMessage } from "../render/message.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import type { Terminal } from "../terminal.js";

/** Only advice needs the addresses, so a failure is a warning. @param logins by the IDs of their nodes */
export async function settlePublicAddresses(
  terminal: Terminal,
  connection: Connection,
  logins: ReadonlyMap<string, SshHost>,
): Promise<void> {
  const resolved = await Promise.all(
    [...logins].map(async ([id, host]) => [id, await loginAddresses(host, terminal.env)] as const),
  );
  try {
    for (const [node, address] of addressesToSave(await listNodes(connection), new Map(resolved))) {
      await changeNode(connection, node, (spec) => {
        const { name = "", indices = [], labels } = spec.annotations ?? {};
        return { ...spec, annotations: { name, indices, labels: { ...labels, [PUBLIC_ADDRESS_LABEL]: address } } };
      });
    }
    printAddresses(terminal, await listNodes(connection));
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    printWarnings(terminal, [
      `the public addresses of the nodes were not saved; ${error.message}; the cluster works without them, because tsctl uses them only in its advice; to save them, run setup again`,
    ]);
  }
}

/**
 * Chooses a public address of its login for each node that has none. It is pure.
 * @param resolved the addresses of each login, by the ID of its node
 */
export function addressesToSave(
  nodes: readonly Node[],
  resolved: ReadonlyMap<string, readonly string[]>,
): readonly (readonly [Node, string])[] {
  return nodes.flatMap((node) => {
    const addresses = resolved.get(node.id) ?? [];
    // A name in a LAN often has a public IPv6 address beside its private one.
    if (visitorAddress(node) !== undefined || !addresses.every(isPublicAddress)) return [];
    const ofIpv4 = addresses.filter((address) => isIPv4(address));
    const [address, ...others] = new Set(ofIpv4.length > 0 ? ofIpv4 : addresses);
    if (address === undefined || others.length > 0) return [];
    // Such an address is a router's, which forwards a port to each host.
    const isShared = nodes.some(
      (one) => one.id !== node.id && (visitorAddress(one) === address || resolved.get(one.id)?.includes(address)),
    );
    return isShared ? [] : [[node, address] as const];
  });
}

function printAddresses(terminal: Terminal, all: readonly Node[]): void {
  const nodes = all.toSorted((a, b) => byName(nodeName(a), nodeName(b)));
  const known = nodes.filter(visitorAddress);
  const width = Math.max(0, ...nodes.map((node) => nodeName(node).length));
  const rows = (known.length > 0 ? known : nodes).map((node) =>
    visible(`  ${nodeName(node).padEnd(width)}   ${visitorAddress(node) ?? innerAddress(node)}`),
  );
  const title =
    known.length > 0
      ? "Addresses for visitors and DNS records:"
      : "Addresses for visitors in the hosts' private network, such as a LAN:";
  terminal.writeError(`${[title, ...rows].join("\n")}\n`);
  const unknown = nodes.filter((node) => !known.includes(node));
  if (unknown.length > 0) printMessage(terminal, unknownAddressNote(unknown, nodes));
}
