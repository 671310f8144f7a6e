/** Stands in for an agent's probes: it reports the paths that the simulated network has cut, and those to hosts without power. */
import { type BrokenPath, PathKind, type PathReport } from "../../../src/api/generated/tswarm/v1/link.js";
import type { SimulatedProcess } from "../../simulation/process-host.js";
import type { ClusterWorld } from "../cluster-world.js";

const REPORT_INTERVAL_MS = 1000;

export class SimulatedProbes {
  readonly #world: ClusterWorld;
  readonly #name: string;
  readonly #answered = new Set<string>();
  readonly #silentSinceMs = new Map<string, number>();
  #send: ((report: PathReport) => void) | undefined;

  /** Starts to probe, for as long as the agent's process lives. */
  constructor(world: ClusterWorld, name: string, process: SimulatedProcess) {
    this.#world = world;
    this.#name = name;
    const tick = () => {
      const hadBroken = this.#silentSinceMs.size > 0;
      const report = this.#probe();
      if (hadBroken || report.broken.length > 0) this.#send?.(report);
      process.after(REPORT_INTERVAL_MS, tick);
    };
    tick();
  }

  /** Sends reports over this link from now on. */
  reportTo(send: ((report: PathReport) => void) | undefined): void {
    this.#send = send;
    send?.(this.#probe());
  }

  #probe(): PathReport {
    const { kernels, network, time } = this.#world;
    const broken: BrokenPath[] = [];
    for (const [nodeId, { name, hasPower }] of kernels) {
      if (hasPower && network.passes(this.#name, name)) {
        this.#answered.add(nodeId);
        this.#silentSinceMs.delete(nodeId);
        continue;
      }
      const sinceMs = this.#silentSinceMs.get(nodeId) ?? time.now;
      this.#silentSinceMs.set(nodeId, sinceMs);
      const path = { nodeId, kind: PathKind.PATH_VXLAN, answersOtherwise: false };
      broken.push({ ...path, silentMs: Math.round(time.now - sinceMs), hasAnswered: this.#answered.has(nodeId) });
    }
    return { broken, peers: kernels.size - 1 };
  }
}
