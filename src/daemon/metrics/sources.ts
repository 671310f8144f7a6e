/** What a scrape asks, and how a running daemon provides it. */
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { ManagerStatusResponse, ObjectCount } from "../../api/generated/tswarm/v1/manager.js";
import { NodeInfoResponse } from "../../api/generated/tswarm/v1/node.js";
import type { Agent } from "../agent/agent.js";
import { ManagerClient } from "../manager/manager-client.js";
import type { NodeContext } from "../manager/node-manager.js";
import type { LocalNode } from "../node/local-node.js";
import { version } from "../options.js";

/** Certificates in PEM, each where the node has one. */
export type Certificates = Readonly<Record<"node" | "manager" | "root", string | undefined>>;

export interface MetricsSources {
  info(): Promise<NodeInfoResponse>;
  readonly manager: {
    status(): Promise<ManagerStatusResponse | undefined>;
    countObjects(): Promise<readonly ObjectCount[]>;
    /** Returns the manager's own metrics in Prometheus' text format. */
    metrics(): Promise<string>;
  };
  certificates?(): Certificates;
  /** Returns the node's agent; undefined while none runs. */
  agent?(): MeasuredAgent | undefined;
}

export interface MeasuredAgent {
  readonly dnsStats: Agent["dnsStats"];
  readonly host?: Pick<Agent["host"], "disks">;
  readonly traffic: Pick<Agent["traffic"], "counters">;
  readonly proxy?: Pick<Agent["proxy"], "metrics"> & { readonly recorder?: Pick<Agent["proxy"]["recorder"], "totals"> };
}

/** The connection to the manager is kept from one scrape to the next, which saves both a TLS handshake. */
const KEEP_CONNECTION_MS = 150_000;

export function daemonSources({ flags, sockets, state }: NodeContext, node: LocalNode): MetricsSources {
  return {
    // LocalNode.info would wait for the manager.
    info: async () =>
      NodeInfoResponse.fromPartial({
        nodeId: node.member?.membership.nodeId ?? "",
        clusterId: node.member?.identity?.clusterId ?? "",
        role: node.member?.membership.role === "manager" ? NodeRole.MANAGER : NodeRole.WORKER,
        hostname: node.member?.hostname ?? flags.start.settings.hostname ?? "",
        version: version(),
        stateDir: state.path,
        engineSocket: flags.containers.engineSocket ?? "off",
      }),
    manager: new ManagerClient(sockets.control, KEEP_CONNECTION_MS),
    certificates: () => ({
      node: node.member?.identity?.certificate.certificatePem,
      manager: node.member?.managerCertificate?.certificatePem,
      root: node.member?.identity?.certificate.rootPem,
    }),
    agent: () => node.member?.agent,
  };
}
