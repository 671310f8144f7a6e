/** Reads the ports that a service publishes. */
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { hostAddressProblem } from "../../model/host-address.js";
import type { Field } from "./field.js";
import { checkKeys, PORT } from "./keys.js";
import { compareBytes } from "./names.js";
import type { ComposeWarnings } from "./warnings.js";

const PROTOCOLS = { tcp: Protocol.TCP, udp: Protocol.UDP, sctp: Protocol.SCTP } as const;
const MODES = { ingress: PublishMode.INGRESS, host: PublishMode.HOST } as const;
const MAX_PORT = 65_535;
const SYNTAX_HINT = "write 8080:80";
/** An IPv6 address in brackets or any other address, each before the published port. */
const SHORT =
  /^(?:(?:\[([^\]]*)\]|([^:[\]]*|[\da-f:]*::[\da-f:]*)):(?=[^:]*:[^:]*$))?(?:([^:/]*):)?([^:/]+)(?:\/(\w+))?$/;

/** The published ports of a stack, each with the service that has it. Two services that want one would stop a deployment halfway. */
export class PublishedPorts {
  readonly #owners = new Map<string, { readonly service: string; readonly mode: PublishMode }>();

  /**
   * Reserves a published port for a service.
   * @throws StackFileError when the port is taken. In host mode several services may have it, on different nodes
   */
  claim({ publishedPort, protocol, publishMode: mode }: PortConfig, service: string, field: Field): void {
    if (publishedPort === 0) return;
    const key = `${publishedPort}/${Protocol[protocol].toLowerCase()}`;
    const owner = this.#owners.get(key);
    const isShared = owner?.mode === PublishMode.HOST && mode === PublishMode.HOST && owner.service !== service;
    if (owner && !isShared) throw field.error(`port ${key} is published by service ${owner.service} already`);
    this.#owners.set(key, { service, mode });
  }
}

/**
 * Reads the ports, in a fixed order.
 * @param service the name of the service, for warnings
 * @param hasAddress whether the service has a virtual address, which ports in ingress mode need
 */
export function readPorts(
  field: Field | undefined,
  { service, hasAddress }: { readonly service: string; readonly hasAddress: boolean },
  { notes, publishedPorts }: { readonly notes: ComposeWarnings; readonly publishedPorts: PublishedPorts },
): PortConfig[] {
  const ports = new Map<string, PortConfig>();
  for (const one of field?.list("orOne") ?? []) {
    const read = one.isMapping ? readLong(one, service, notes) : readShort(one);
    for (const port of read) {
      const key = [port.targetPort, port.publishedPort, port.protocol, port.publishMode].join();
      // A later file may name the same port again.
      if (ports.has(key)) continue;
      if (port.publishMode === PublishMode.INGRESS && !hasAddress) {
        throw one.error(
          "endpoint_mode: dnsrr has no address for the port: write it with target, published and mode: host",
        );
      }
      publishedPorts.claim(port, service, one);
      ports.set(key, port);
    }
  }
  return [...ports.values()].sort(inDockersOrder);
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

function readShort(field: Field): PortConfig[] {
  const text = field.text().trim();
  const [, ipv6, ipv4, published, target = "", protocolName = "tcp"] = SHORT.exec(text) ?? [];
  const targets = rangeOf(target);
  const publishedPorts = published === undefined || published === "" ? [0] : rangeOf(published, 0);
  if (!targets || !publishedPorts) throw field.wrong(`is no port: ${SYNTAX_HINT}`);
  const protocol = PROTOCOLS[protocolName.toLowerCase() as keyof typeof PROTOCOLS];
  if (typeof protocol !== "number") throw field.wrong("has no known protocol: write tcp, udp or sctp after the slash");
  refuseAddress(ipv6 ?? ipv4, field);
  const pairs =
    targets.length === 1 || publishedPorts[0] === 0
      ? targets.flatMap((targetPort) => publishedPorts.map((port) => [targetPort, port] as const))
      : targets.map((targetPort, at) => [targetPort, publishedPorts[at]!] as const);
  if (targets.length > 1 && publishedPorts[0] !== 0 && publishedPorts.length !== targets.length) {
    throw field.wrong(`publishes ${publishedPorts.length} ports for ${targets.length}: write ranges of one length`);
  }
  return pairs.map(([targetPort, publishedPort]) => ({
    name: "",
    protocol,
    targetPort,
    publishedPort,
    publishMode: PublishMode.INGRESS,
  }));
}

function readLong(field: Field, service: string, notes: ComposeWarnings): PortConfig[] {
  checkKeys(field, PORT, notes, service, "ports.");
  const address = field.get("host_ip");
  if (address) refuseAddress(address.text(), address);
  const target = field.get("target");
  if (!target) throw field.error("the port has no target: write target: 80");
  const published = field.get("published");
  const publishedPorts = published ? rangeOf(published.text().trim() || "0", 0) : [0];
  if (!publishedPorts) throw published!.wrong("is no port: write published: 8080");
  if (publishedPorts.length > 1) throw published!.wrong("is a range, and a cluster takes one port: write one");
  return [
    {
      name: field.get("name")?.text() ?? "",
      protocol: field.get("protocol")?.oneOf(PROTOCOLS) ?? Protocol.TCP,
      targetPort: target.whole(1, MAX_PORT),
      publishedPort: publishedPorts[0]!,
      publishMode: field.get("mode")?.oneOf(MODES) ?? PublishMode.INGRESS,
    },
  ];
}

/** Reads `80` or `80-82`; undefined for anything else. @param min 0 where it stands for a port that the cluster chooses */
function rangeOf(text: string, min = 1): number[] | undefined {
  const [, first, last = first] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(text) ?? [];
  const [from, to] = [Number(first), Number(last)];
  if (!(from >= min && to >= from && to <= MAX_PORT)) return undefined;
  return Array.from({ length: to - from + 1 }, (_, offset) => from + offset);
}

function refuseAddress(address: string | undefined, field: Field): void {
  const problem = hostAddressProblem(address ?? "");
  if (problem !== undefined) throw field.error(problem);
}
