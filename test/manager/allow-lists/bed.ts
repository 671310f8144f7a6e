/** Services with lists of addresses, and nodes that can or cannot enforce them. */

import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeDescription,
  PortConfig_PublishMode as PublishMode,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { PACKET_FILTER_LABEL } from "../../../src/model/labels/node-labels.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { nodeId, type PartialServiceSpec, processService, type TestCluster } from "../test-cluster.js";

export const FROM = "tswarm.allow-from";
export const TO = "tswarm.allow-to";
export const WITHOUT_NFTABLES = { ...AGENT_LABELS, [PACKET_FILTER_LABEL]: "iptables" };

/** 10,000 prefixes, no two of which touch. */
export const LONG = Array.from({ length: 10_000 }, (_, at) => `100.${128 + (at >> 7)}.${2 * (at & 127)}.128/25`).join();

export function database(
  labels: Record<string, string>,
  published: readonly number[] = [5432],
  more: PartialServiceSpec = {},
  replicas = 1,
): ServiceSpec {
  const ports = published.map((publishedPort) => ({ publishedPort, targetPort: 5432, publishMode: PublishMode.HOST }));
  return processService("db", replicas, { annotations: { name: "db", labels }, endpoint: { ports }, ...more });
}

export function inContainer(labels: Record<string, string>, target?: string): PartialServiceSpec {
  const networks = target ? [{ target }] : [];
  return { task: { runtime: { $case: "container", value: { image: "app", labels } }, networks } };
}

export function report(
  { manager }: TestCluster,
  number: number,
  labels: Record<string, string>,
  engineVersion = "",
): Promise<void> {
  return manager.store.update((tx) => {
    const node = tx.get("node", nodeId(number))!;
    tx.update("node", {
      ...node,
      description: NodeDescription.fromPartial({ ...node.description, engine: { labels, engineVersion } }),
    });
  });
}

/** Writes a specification as a Docker leader would, without any check. */
export function storeUnchecked({ manager }: TestCluster, id: string, labels: Record<string, string>): Promise<void> {
  return manager.store.update((tx) => {
    const service = tx.get("service", id)!;
    const spec = { ...service.spec!, annotations: { ...service.spec!.annotations!, labels } };
    tx.update("service", { ...service, spec });
  });
}
