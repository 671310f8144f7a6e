/** What a node's HAProxy is to serve. */
import type { AccessLogConfig } from "../../api/generated/tswarm/v1/access_log.js";
import type { HttpTarget, ProxyChallenge, ProxyRoute } from "../../api/generated/tswarm/v1/ingress.js";
import type { PasswordFile } from "../../api/generated/tswarm/v1/route_rules.js";

export interface WantedServer extends HttpTarget {
  readonly taskId: string;
  /** The task's IPv4 address on the ingress network. */
  readonly address: string;
  /** A backend that has such servers uses no others. */
  readonly isPreferred?: boolean;
}

export interface ProxyWanted {
  readonly trustedProxies: readonly string[];
  /** The addresses and prefixes whose connections begin with a header of the PROXY protocol. */
  readonly senders?: readonly string[] | undefined;
  readonly routes: readonly ProxyRoute[];
  /** The tasks that get new requests, by service id. Any other task finishes the requests that it has, and keeps no idle connection. */
  readonly servers: ReadonlyMap<string, readonly WantedServer[]>;
  /** The ids of the services that are between two tasks. While such a service has no server, its requests wait. */
  readonly betweenTasks?: ReadonlySet<string> | undefined;
  /** The id of each host's certificate. */
  readonly hosts: ReadonlyMap<string, string>;
  /** Chains with their keys in PEM, by id. */
  readonly certificates: ReadonlyMap<string, Uint8Array>;
  readonly challenges: readonly ProxyChallenge[];
  readonly passwordFiles: readonly PasswordFile[];
  /** Whether the node is drained. The proxy serves on, and only its health URL fails. */
  readonly isDrained?: boolean | undefined;
  /** Whether the host is shutting down. The health URL fails too, and no other worker will follow this one. */
  readonly isStopping?: boolean | undefined;
  /** Absent while the access log is off. */
  readonly accessLog?: AccessLogConfig | undefined;
}

/** What a proxy takes from the rows of the ingress network. */
export type ProxyTasks = Pick<ProxyWanted, "servers" | "betweenTasks">;

/** What a proxy serves, but for its tasks. */
export type ProxySettings = Omit<ProxyWanted, keyof ProxyTasks>;
