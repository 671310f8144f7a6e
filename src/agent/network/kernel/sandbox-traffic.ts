/** Gathers what the load balancers of all sandboxes have counted. */

import { tracksConnections } from "../../../../ipvs/connection-table.js";
import { KernelSockets } from "../../../../ipvs/kernel-sockets.js";
import type { TrafficCounts } from "../../../../ipvs/load-balancer.js";
import { growth, TrafficSums } from "../../../../ipvs/traffic-counter.js";
import { readCounts } from "../../../../netns/packet-filter/nftables-counts.js";
import { pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import type { CountedTraffic } from "../data-plane/data-plane-protocol.js";
import type { MeshTask } from "../direct/direct-paths.js";
import { DIRECT_COUNTERS } from "../direct/direct-rules.js";
import { serviceKey } from "../rows/row-table.js";
import { key6Of } from "../wanted/virtual-services.js";
import type { KernelPort } from "./kernel-port.js";
import type { SandboxServices } from "./sandbox-services.js";

export class SandboxTraffic {
  readonly #kernel: Pick<KernelPort, "inside" | "hostRuleset">;
  readonly #sums = new TrafficSums();
  /** What the rules of direct paths had counted when they were last read, by task and family. */
  readonly #direct = new Map<string, Partial<Record<"ip" | "ip6", TrafficCounts>>>();
  #problem = "";

  constructor(kernel: Pick<KernelPort, "inside" | "hostRuleset">) {
    this.#kernel = kernel;
  }

  /** Reads the counters of a sandbox. It must be called before the sandbox or its driver goes. */
  collect(sandboxId: string, sandbox: SandboxServices | undefined): void {
    const counter = sandbox?.list.length ? sandbox.balancer?.counter : undefined;
    if (!counter) return;
    try {
      for (const backend of this.#kernel.inside({ sandboxId }, () => counter.take())) {
        this.#sums.add(backend.serviceId, backend.address, backend);
      }
    } catch (error) {
      this.#problem = error instanceof Error ? error.message : String(error);
    }
  }

  /**
   * Reads what a task's sandbox has counted of its direct path.
   * @param isBaseline whether an earlier run has counted it, so that it is only noted
   */
  collectDirect({ task, networkId, address }: MeshTask, isBaseline = false): void {
    if (!this.#kernel.hostRuleset) return;
    const read = (family: "ip" | "ip6"): void => {
      using sockets = new KernelSockets();
      const count = readCounts(sockets.nft, family);
      const prefix = family === "ip" ? "" : "ip6/";
      const now = {
        connections: count(prefix + DIRECT_COUNTERS.connections, "packets"),
        requestBytes: count(prefix + DIRECT_COUNTERS.requests, "bytes"),
        responseBytes: count(prefix + DIRECT_COUNTERS.responses, "bytes"),
      };
      const before = isBaseline ? now : this.#direct.get(task.id)?.[family];
      this.#direct.set(task.id, { ...this.#direct.get(task.id), [family]: now });
      const key = serviceKey({ serviceId: task.serviceId, networkId });
      this.#sums.add(family === "ip" ? key : key6Of(key), family === "ip" ? address : pairedIpv6(address), {
        connections: growth(before?.connections, now.connections),
        requestBytes: growth(before?.requestBytes, now.requestBytes),
        responseBytes: growth(before?.responseBytes, now.responseBytes),
      });
    };
    try {
      this.#kernel.inside({ sandboxId: task.id }, () => {
        if (!isBaseline && !tracksConnections()) return;
        read("ip");
        if (task.hasNativePorts) read("ip6");
      });
    } catch (error) {
      // A new task has no sandbox yet.
      if (!isBaseline) this.#problem = error instanceof Error ? error.message : String(error);
    }
  }

  forget(sandboxId: string): void {
    this.#direct.delete(sandboxId);
  }

  /** Returns what was collected since the last call. */
  take(): CountedTraffic {
    const problem = this.#problem;
    this.#problem = "";
    return { backends: this.#sums.take(), problem };
  }
}
