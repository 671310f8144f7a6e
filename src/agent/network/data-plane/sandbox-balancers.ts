/** Writes the load-balancer services and the packet-filter rules inside each sandbox of the node. */
import type { LoadBalancer } from "../../../../ipvs/load-balancer.js";
import { bareAddress } from "../../../model/network/address.js";
import { NOT_TCP } from "../direct/direct-plan.js";
import type { KernelPort } from "../kernel/kernel-port.js";
import { describeServices, SandboxServices } from "../kernel/sandbox-services.js";
import { CLOSED } from "../wanted/closed-frontends.js";
import { INGRESS_SANDBOX } from "../wanted/node-wanted.js";
import { ServiceMarks } from "../wanted/service-marks.js";
import { key6Of, SharedDestinations } from "../wanted/virtual-services.js";
import type { WantedState } from "../wanted/wanted-state.js";
import { problemsOf } from "./attempts.js";
import type { DataPlaneProblem } from "./data-plane-protocol.js";
import type { DirtyState } from "./dirty-state.js";

export class SandboxBalancers {
  readonly shared: SharedDestinations;
  readonly #kernel: KernelPort;
  readonly #wanted: WantedState;
  readonly #marks = new ServiceMarks();
  readonly #services = new Map<string, SandboxServices>();

  constructor(kernel: KernelPort, wanted: WantedState, nodeId: string) {
    this.#kernel = kernel;
    this.#wanted = wanted;
    this.shared = new SharedDestinations(wanted.rows, nodeId);
  }

  get all(): ReadonlyMap<string, SandboxServices> {
    return this.#services;
  }

  /** Adds a sandbox, or takes its changed networks. It keeps its load balancer. */
  set(sandboxId: string): void {
    const balancer = this.#services.get(sandboxId)?.balancer ?? this.#kernel.loadBalancer(sandboxId);
    this.#services.set(sandboxId, this.#make(sandboxId, balancer));
  }

  delete(sandboxId: string): void {
    this.#services.delete(sandboxId);
  }

  reconcile(dirty: DirtyState): readonly DataPlaneProblem[] {
    const problems: DataPlaneProblem[] = [];
    for (const [sandboxId, sandbox] of this.#services) {
      const whole = dirty.everything || dirty.sandboxIds.has(sandboxId);
      if (!whole && !sandbox.concerns(dirty.networkIds)) continue;
      problems.push(
        ...problemsOf(sandboxId, () => {
          if (whole) {
            sandbox.rebuild();
            this.#kernel.inside({ sandboxId }, () => {
              this.#kernel.packetFilter?.apply(this.#wanted.sandboxRules(sandboxId));
              sandbox.establish();
            });
          } else if (sandbox.update(dirty.serviceKeys)) {
            this.#kernel.inside({ sandboxId }, () => sandbox.apply());
          } else return;
          this.#kernel.debug?.(`set the load balancer of sandbox ${sandboxId}: ${describeServices(sandbox.list)}`);
        }),
      );
    }
    return problems;
  }

  /** Compares a sandbox with the kernel, and restores what is missing. */
  repair(sandboxId: string): void {
    const sandbox = this.#services.get(sandboxId);
    if (!sandbox) return;
    this.#kernel.inside({ sandboxId }, () => {
      const { packetFilter, repairs } = this.#kernel;
      const rules = packetFilter?.apply(this.#wanted.sandboxRules(sandboxId));
      const healed = sandbox.heal();
      repairs?.note("rules", rules?.changed ?? 0);
      repairs?.note("load-balancer", healed);
    });
  }

  /** Moves the sandboxes to the kernel's present driver. @param collect gets each one while it has the old driver */
  followDriver(collect: (sandboxId: string) => void, dirty: DirtyState): readonly DataPlaneProblem[] {
    const kernel = this.#kernel;
    return [...this.#services].flatMap(([sandboxId, { balancer: old }]) => {
      if (old?.name === kernel.facts.loadBalancer) return [];
      collect(sandboxId);
      const sandbox = this.#make(sandboxId, kernel.loadBalancer(sandboxId));
      sandbox.rebuild();
      this.#services.set(sandboxId, sandbox);
      const problems = [() => old?.clear(), () => sandbox.apply()].flatMap((step) =>
        problemsOf(sandboxId, () => kernel.inside<unknown>({ sandboxId }, step)),
      );
      if (problems.length > 0) dirty.sandboxIds.add(sandboxId);
      return problems;
    });
  }

  /** Frees the marks of those of the services that are gone. */
  releaseMarks(keys: Iterable<string>): void {
    for (const key of keys) {
      if (this.#wanted.rows.services.has(key) || this.#wanted.closed.rows.has(key)) continue;
      for (const id of [key, key6Of(key)]) for (const suffix of ["", NOT_TCP, CLOSED]) this.#marks.release(id + suffix);
    }
  }

  #make(sandboxId: string, balancer: LoadBalancer | undefined): SandboxServices {
    const sources = new Map<string, string>();
    const sources6 = new Map<string, string>();
    for (const { networkId, addressPrefix, addressPrefix6 } of this.#wanted.tasks.get(sandboxId)?.attachments ?? []) {
      if (this.#wanted.networks.get(networkId)?.ingress) continue;
      sources.set(networkId, bareAddress(addressPrefix));
      if (balancer?.balancesIpv6 && addressPrefix6 !== undefined && this.#wanted.carriesIpv6(networkId)) {
        sources6.set(networkId, bareAddress(addressPrefix6));
      }
    }
    const meshNetworkId = sandboxId === INGRESS_SANDBOX ? this.#wanted.ingress?.networkId : undefined;
    return new SandboxServices({
      balancer,
      sources,
      sources6,
      meshNetworkId,
      balancesNativePorts: () => this.#wanted.balancesNativePorts,
      direct: () => this.#wanted.direct,
      marks: this.#marks,
      shared: this.shared,
      rows: this.#wanted.rows,
      closed: this.#wanted.closed.rows,
    });
  }
}
