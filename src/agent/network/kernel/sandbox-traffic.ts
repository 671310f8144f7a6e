/** Gathers what the load balancers of all sandboxes have counted. */
import { TrafficSums } from "../../../../ipvs/traffic-counter.js";
import type { CountedTraffic } from "../data-plane/data-plane-protocol.js";
import type { KernelPort } from "./kernel-port.js";
import type { SandboxServices } from "./sandbox-services.js";

export class SandboxTraffic {
  readonly #kernel: Pick<KernelPort, "inside">;
  readonly #sums = new TrafficSums();
  #problem = "";

  constructor(kernel: Pick<KernelPort, "inside">) {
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

  /** Returns what was collected since the last call. */
  take(): CountedTraffic {
    const problem = this.#problem;
    this.#problem = "";
    return { backends: this.#sums.take(), problem };
  }
}
