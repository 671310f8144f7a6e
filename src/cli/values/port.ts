import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { hostAddressProblem } from "../../model/host-address.js";
import { MAX_PORT, type PortErrors, PROTOCOLS, PUBLISH_MODES, parseShortPorts, portRange } from "../../model/ports.js";
import { UsageError } from "../failure.js";
import { splitPair } from "./pair.js";

/**
 * Reads what to publish: `8080:80`, `80` (the cluster chooses the published port), `8080-8082:80-82`, each with an optional
 * `/udp` or `/sctp`; or `published=8080,target=80,protocol=tcp,mode=host`.
 * @throws UsageError
 */
export function parsePublish(text: string, flag: string): PortConfig[] {
  const error = (message: string) => new UsageError(`${flag}: ${message}`);
  const errors: PortErrors = { error, wrong: (reason) => error(`"${text}" ${reason}`) };
  return text.includes("=") ? parseLong(text, errors) : parseShortPorts(text, errors, true);
}

function parseLong(text: string, { error, wrong }: PortErrors): PortConfig[] {
  const values = new Map<string, string>();
  for (const [key, value] of text.split(",").map(splitPair)) {
    if (/^host[-_]?ip$/i.test(key)) {
      const problem = hostAddressProblem(value ?? "");
      if (problem !== undefined) throw error(problem);
    } else if (value === undefined || !["published", "target", "protocol", "mode", "name"].includes(key)) {
      throw wrong(`has an invalid field "${key}": use published=, target=, protocol=, mode= or name=`);
    }
    if (values.has(key)) throw wrong(`sets ${key} twice`);
    values.set(key, value ?? "");
  }
  if (!values.has("target")) throw wrong("has no target=PORT");
  const protocol = PROTOCOLS[(values.get("protocol") ?? "tcp").toLowerCase() as keyof typeof PROTOCOLS];
  if (typeof protocol !== "number") throw wrong("has an unknown protocol: use tcp, udp or sctp");
  const publishMode = PUBLISH_MODES[(values.get("mode") ?? "ingress").toLowerCase() as keyof typeof PUBLISH_MODES];
  if (typeof publishMode !== "number") throw wrong("has an unknown mode: use ingress or host");
  const [target, published] = ["target", "published"].map((key) =>
    values.has(key) ? portRange(values.get(key)!) : [0],
  );
  if (target?.length !== 1 || published?.length !== 1) {
    throw wrong(`has an invalid port: use a number from 1 to ${MAX_PORT}`);
  }
  return [
    { name: values.get("name") ?? "", protocol, targetPort: target[0]!, publishedPort: published[0]!, publishMode },
  ];
}

/** Selects the ports that `--publish-rm` removes: a target port, or a published and a target port, of one protocol. */
export interface PortSelector {
  readonly targetPort: number;
  /** The published port; any port when absent. */
  readonly publishedPort?: number;
  readonly protocol: Protocol;
}

/** Reads `80`, `80/udp` or `8080:80`. @throws UsageError */
export function parsePortSelector(text: string, flag: string): PortSelector[] {
  return parsePublish(text, flag).map(({ targetPort, publishedPort, protocol }) =>
    publishedPort === 0 ? { targetPort, protocol } : { targetPort, publishedPort, protocol },
  );
}

/** Tells whether the selector selects a port. */
export function selectsPort(selector: PortSelector, port: PortConfig): boolean {
  return (
    port.targetPort === selector.targetPort &&
    port.protocol === selector.protocol &&
    (selector.publishedPort === undefined || selector.publishedPort === port.publishedPort)
  );
}

/** Rejects two ports of one service with the same published port. @throws UsageError */
export function refuseDuplicatePorts(ports: readonly PortConfig[], flag: string): void {
  const seen = new Set<string>();
  for (const port of ports) {
    if (port.publishedPort === 0) continue;
    const key = `${port.publishedPort}/${protocolName(port.protocol)}`;
    if (seen.has(key)) throw new UsageError(`${flag}: port ${key} is published twice`);
    seen.add(key);
  }
}

/** Names a protocol: `tcp`, `udp` or `sctp`. */
export function protocolName(protocol: Protocol): string {
  return Protocol[protocol]?.toLowerCase() ?? String(protocol);
}

/** Names a publish mode: `ingress` or `host`. */
export function publishModeName(mode: PublishMode): string {
  return PublishMode[mode]?.toLowerCase() ?? String(mode);
}

/** Writes ports, and those that are consecutive on both sides as one range: `*:8080-8082->80-82/tcp`. */
export function formatPorts(ports: readonly PortConfig[]): string[] {
  const sorted = [...ports].sort(
    (a, b) => a.protocol - b.protocol || a.publishedPort - b.publishedPort || a.targetPort - b.targetPort,
  );
  const runs: PortConfig[][] = [];
  for (const port of sorted) {
    const last = runs.at(-1)?.at(-1);
    const follows =
      last !== undefined &&
      last.protocol === port.protocol &&
      last.publishMode === port.publishMode &&
      last.publishedPort > 0 &&
      last.publishedPort + 1 === port.publishedPort &&
      last.targetPort + 1 === port.targetPort;
    if (follows) runs.at(-1)!.push(port);
    else runs.push([port]);
  }
  return runs.map((run) => {
    const [first, last] = [run[0]!, run.at(-1)!];
    if (first === last) return formatPort(first);
    const protocol = protocolName(first.protocol);
    return `*:${first.publishedPort}-${last.publishedPort}->${first.targetPort}-${last.targetPort}/${protocol}`;
  });
}

/** Writes a port as docker does, `*:8080->80/tcp`. */
export function formatPort(port: PortConfig): string {
  const published = port.publishedPort === 0 ? "" : `*:${port.publishedPort}->`;
  return `${published}${port.targetPort}/${protocolName(port.protocol)}`;
}
