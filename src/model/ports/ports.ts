/** The syntax of published ports, for tsctl's flags, Compose files and the Engine API. */
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { parseHostAddress } from "./host-address.js";

export const PROTOCOLS = { tcp: Protocol.TCP, udp: Protocol.UDP, sctp: Protocol.SCTP } as const;
export const PUBLISH_MODES = { ingress: PublishMode.INGRESS, host: PublishMode.HOST } as const;
export const MAX_PORT = 65_535;

/** `[[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL]`. An IPv6 address may be in brackets. */
const SHORT =
  /^(?:(?:\[([^\]]*)\]|([^:[\]]*|[\da-f:]*::[\da-f:]*)):(?=[^:]*:[^:]*$))?(?:([^:/]*):)?([^:/]+)(?:\/(\w+))?$/;

/** A port as a user writes it. */
export interface AskedPort extends PortConfig {
  /** The address, prefix or interface before it, which goes to the service's label. */
  readonly address?: string;
}

export function withoutAddress({ address: _, ...port }: AskedPort): PortConfig {
  return port;
}

/** Creates errors that say where a text comes from. */
export interface PortErrors {
  /** @param reason follows the quoted text */
  wrong(reason: string): Error;
  error(message: string): Error;
}

/**
 * Parses the short syntax: `8080:80`, `80` (the cluster chooses the published port) or `8080-8082:80-82`, each with an optional `/udp` or `/sctp`,
 * and after an optional address: `127.0.0.1:8080:80`, `[::1]::80`.
 * @param isStrict rejects what only Compose files may say: `:80`, `0:80`, and several published ports for one target
 */
export function parseShortPorts(text: string, errors: PortErrors, isStrict = false): AskedPort[] {
  const [, ipv6, ipv4, publishedText, targetText = "", name = "tcp"] = SHORT.exec(text) ?? [];
  const targets = portRange(targetText);
  const addressText = ipv6 ?? ipv4 ?? "";
  const isChosen = publishedText === undefined || (publishedText === "" && (!isStrict || addressText !== ""));
  const published = isChosen ? [0] : portRange(publishedText, isStrict ? 1 : 0);
  if (targets && !published && publishedText?.includes(".")) {
    throw errors.wrong(`has an address but only one port; write ${publishedText}:${targetText}:${targetText}`);
  }
  if (!targets || !published)
    throw errors.wrong(`is not a port from 1 to ${MAX_PORT} or a port mapping such as 8080:80`);
  const protocol = PROTOCOLS[name.toLowerCase() as keyof typeof PROTOCOLS];
  if (typeof protocol !== "number") throw errors.wrong("has an unknown protocol; use tcp, udp or sctp");
  const address = addressText === "" ? undefined : parseHostAddress(addressText, errors);
  const isPaired = published[0] !== 0 && (isStrict || targets.length > 1);
  if (isPaired && published.length !== targets.length) {
    throw errors.wrong(
      `maps ${published.length} published ports to ${targets.length}; the ranges must have the same length`,
    );
  }
  return targets.flatMap((targetPort, at) =>
    (isPaired ? [published[at]!] : published).map((publishedPort) => ({
      name: "",
      protocol,
      targetPort,
      publishedPort,
      publishMode: PublishMode.INGRESS,
      ...(address !== undefined && { address }),
    })),
  );
}

/** Returns the ports of `80` or `80-82`; undefined for anything else. @param min 0 where it stands for a port that the cluster chooses */
export function portRange(text: string, min = 1): number[] | undefined {
  const [from, to] = rangeEnds(text) ?? [-1, -1];
  if (from < min || to < from || to > MAX_PORT) return undefined;
  return Array.from({ length: to - from + 1 }, (_, offset) => from + offset);
}

/** Returns the first and the last number of `80` or `80-82`, whether they are valid ports or not. */
export function rangeEnds(text: string): readonly [number, number] | undefined {
  const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(text) ?? [];
  return first === undefined ? undefined : [Number(first), Number(last)];
}
