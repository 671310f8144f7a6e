/** Reads the ports that a service publishes. */

import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { combineAddresses, isEveryAddress, parseHostAddress } from "../../model/ports/host-address.js";
import {
  type AskedPort,
  MAX_PORT,
  PROTOCOLS,
  PUBLISH_MODES,
  parseShortPorts,
  portRange,
  withoutAddress,
} from "../../model/ports/ports.js";
import { PUBLISH_LABEL, portKey, readRestriction, writeLabel } from "../../model/ports/publish-label.js";
import { compareBytes } from "../../model/text/format.js";
import type { Field } from "./field.js";
import { checkKeys, PORT } from "./keys.js";
import type { ComposeWarnings } from "./warnings.js";

/** The published ports of a stack, each with the service that has it. Two services that want one would stop a deployment halfway. */
export class PublishedPorts {
  readonly #owners = new Map<string, { readonly service: string; readonly mode: PublishMode }>();
  readonly #notes: ComposeWarnings | undefined;

  /** @param notes gets a port that is taken as an obstacle, which is otherwise thrown */
  constructor(notes?: ComposeWarnings) {
    this.#notes = notes;
  }

  /**
   * Reserves a published port for a service.
   * @throws StackFileError when the port is taken. In host mode several services may have it, on different nodes
   */
  claim({ publishedPort, protocol, publishMode: mode }: PortConfig, service: string, field: Field): void {
    if (publishedPort === 0) return;
    const key = `${publishedPort}/${Protocol[protocol].toLowerCase()}`;
    const owner = this.#owners.get(key);
    const isShared = owner?.mode === PublishMode.HOST && mode === PublishMode.HOST && owner.service !== service;
    if (owner && !isShared) {
      const reason = `port ${key} is already published by service ${owner.service}`;
      if (!this.#notes) throw field.error(reason);
      this.#notes.refuse(
        field.error(`${reason}; two services cannot share a port, even on different addresses; use another port`),
      );
    }
    this.#owners.set(key, { service, mode });
  }
}

/**
 * Reads the ports, in a fixed order, and the label that holds their addresses.
 * @param labels the labels of the service, where the file may have written that label itself
 * @param service the name of the service, for warnings
 * @param hasAddress whether the service has a virtual address, which ports in ingress mode need
 */
export function readPorts(
  field: Field | undefined,
  {
    service,
    hasAddress,
    labels,
  }: { readonly service: string; readonly hasAddress: boolean; readonly labels: Field | undefined },
  { notes, publishedPorts }: { readonly notes: ComposeWarnings; readonly publishedPorts: PublishedPorts },
): { readonly ports: PortConfig[]; readonly labels: Readonly<Record<string, string>> } {
  const ports = new Map<string, PortConfig>();
  const addresses = new Map<string, string[]>();
  const entries = (field?.list("orOne") ?? []).map((one) => ({
    one,
    read: one.isMapping ? readLong(one, service, notes) : parseShortPorts(one.text().trim(), one),
  }));
  // For Compose, a later entry for a published port replaces its mode.
  const numbersOf = (port: AskedPort) => [port.targetPort, port.publishedPort, port.protocol].join();
  const last = new Map(entries.flatMap(({ read }) => read.map((port) => [numbersOf(port), port])));
  for (const { one, read } of entries) {
    for (const written of read) {
      const isReplaced = one.node.source.variables.meaning && written.publishedPort !== 0;
      const asked = isReplaced ? { ...written, publishMode: last.get(numbersOf(written))!.publishMode } : written;
      const port = withoutAddress(asked);
      const named = getOrAdd(addresses, portKey(port), () => []);
      named.push(asked.address ?? "");
      if (named.includes("") && !named.every(isEveryAddress)) {
        throw one.error(
          `port ${portKey(port)} is published both with and without an address; remove one of the two entries under "ports:"`,
        );
      }
      const key = [port.targetPort, port.publishedPort, port.protocol, port.publishMode].join();
      // A later file may name the same port again.
      if (ports.has(key)) continue;
      if (port.publishMode === PublishMode.INGRESS && !hasAddress) {
        throw one.error(
          '"endpoint_mode: dnsrr" does not support ingress ports; write the port with "target:", "published:" and "mode: host"',
        );
      }
      publishedPorts.claim(port, service, one);
      ports.set(key, port);
    }
  }
  const sorted = [...ports.values()].sort(inDockersOrder);
  const written = readRestriction(labels?.labels()[PUBLISH_LABEL], sorted);
  if (written.problem !== undefined) throw labels!.error(written.problem);
  if (![...addresses.values()].some(combineAddresses)) return { ports: sorted, labels: {} };
  const label = writeLabel(sorted, (port) => {
    const named = combineAddresses(addresses.get(portKey(port))!) ?? [];
    return combineAddresses([...named, ...(written.addressesOf(port) ?? [])]);
  });
  return { ports: sorted, labels: { [PUBLISH_LABEL]: label! } };
}

/** Compares ports as the newest clients of Docker do. */
function inDockersOrder(a: PortConfig, b: PortConfig): number {
  return (
    a.publishedPort - b.publishedPort ||
    a.targetPort - b.targetPort ||
    compareBytes(Protocol[a.protocol], Protocol[b.protocol]) ||
    compareBytes(PublishMode[a.publishMode], PublishMode[b.publishMode])
  );
}

function readLong(field: Field, service: string, notes: ComposeWarnings): AskedPort[] {
  checkKeys(field, PORT, notes, service, "ports.");
  const hostIp = field.get("host_ip");
  const address = hostIp?.text().trim() ? parseHostAddress(hostIp.text(), hostIp) : undefined;
  const target = field.get("target");
  if (!target) throw field.error('the port has no target; add a line such as "target: 80"');
  const published = field.get("published");
  const publishedPorts = published ? portRange(published.text().trim() || "0", 0) : [0];
  if (!publishedPorts) throw published!.wrong("is not a port; use a number such as 8080");
  if (publishedPorts.length > 1 && !field.node.source.variables.meaning) {
    throw published!.wrong("is a range, but the long syntax takes a single port");
  }
  return publishedPorts.map((publishedPort) => ({
    name: field.get("name")?.text() ?? "",
    protocol: field.get("protocol")?.oneOf(PROTOCOLS) ?? Protocol.TCP,
    targetPort: target.whole(1, MAX_PORT),
    publishedPort,
    publishMode: field.get("mode")?.oneOf(PUBLISH_MODES) ?? PublishMode.INGRESS,
    ...(address !== undefined && { address }),
  }));
}
