/** What the check of a host's firewall starts from. */
import type { Ruleset } from "../../../../netns/host-firewall/firewalls.js";
import type { InterfaceAddress, Target } from "../../../firewall/outcome.js";

export const DOCKER_BRIDGE = "docker_gwbridge";
/** The table of an engine with the nftables backend. */
export const DOCKER_TABLE = "ip docker-bridges";

export interface Bridge {
  readonly name: string;
  readonly subnet: string;
}

export interface PublishedPort {
  readonly protocol: "tcp" | "udp" | "sctp";
  readonly port: number;
  /** The port to which the host translates it: the task's in host mode, and the same one in the routing mesh. */
  readonly targetPort: number;
  /** Undefined where docker-proxy takes the IPv4 connections, because the engine writes no rules. */
  readonly today: Target | undefined;
  /** Whether docker-proxy serves IPv6 clients, which before Docker 29.8 it does in host mode only. */
  readonly hasIpv6: boolean;
  /** Whether a label of its service chooses the IPv6 clients or their way, so that the relay will not follow the rules for IPv4. */
  readonly hasIpv6Label?: boolean;
}

export interface FirewallFacts {
  readonly rules: Readonly<Record<"ip" | "ip6", Ruleset>>;
  readonly hostAddresses: readonly InterfaceAddress[];
  readonly ports: readonly PublishedPort[];
  /** `docker_gwbridge`; undefined before the engine has created it. */
  readonly oldBridge: Bridge | undefined;
  /** The engine's default bridge, if tasks without a network run on it. */
  readonly defaultBridge: Bridge | undefined;
  readonly newBridge: Bridge;
  /** The text of configuration files that often admit clients by address, by their paths. */
  readonly files: ReadonlyMap<string, string>;
}
