/** Follows which routed services are between two tasks, for one term. The rows of those services tell the proxies. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { serviceRouting } from "../../../../model/ingress/http-routes.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { Store } from "../../../../store/store.js";
import type { HoldLinks } from "../../../link/link-service.js";
import { DEPLOYMENTS } from "../../stacks/deployments/records.js";
import { betweenTasksUntilMs, serviceState } from "./between-tasks.js";

export class RequestHolds implements HoldLinks {
  readonly #store: Store;
  /** The services that were last found between two tasks, each with what cancels the timer for the end of that. */
  readonly #held = new Map<string, () => void>();
  #onChange: (serviceId: string) => void = () => {};
  #endWatch: () => void = () => {};

  constructor(store: Store) {
    this.#store = store;
  }

  start(): void {
    this.#endWatch = this.#store.watch([{ kind: "task" }, DEPLOYMENTS.selector], (events) => {
      for (const serviceId of new Set(events.flatMap((event) => this.#concerned(event)))) this.#review(serviceId);
    });
  }

  stop(): void {
    this.#endWatch();
    for (const cancel of this.#held.values()) cancel();
    this.#held.clear();
  }

  follow(onChange: (serviceId: string) => void): void {
    this.#onChange = onChange;
  }

  isBetweenTasks(serviceId: string): boolean {
    const { clock } = this.#store;
    const untilMs = this.#store.view((read) => {
      const service = read.get("service", serviceId);
      return service && serviceRouting(service.spec)?.target ? betweenTasksUntilMs(serviceState(read, service)) : 0;
    });
    this.#held.get(serviceId)?.();
    this.#held.delete(serviceId);
    const leftMs = untilMs - clock.now();
    if (leftMs <= 0) return false;
    this.#held.set(serviceId, Number.isFinite(leftMs) ? clock.after(leftMs, () => this.#review(serviceId)) : () => {});
    return true;
  }

  #review(serviceId: string): void {
    if (this.#held.has(serviceId) !== this.isBetweenTasks(serviceId)) this.#onChange(serviceId);
  }

  /** Returns the ids of the services for which an event may change the answer. */
  #concerned(event: StoreEvent): readonly string[] {
    if (event.kind === "task") return [event.object.serviceId];
    if (event.kind !== "resource") return [];
    const { stack } = DEPLOYMENTS.of(event.object);
    const services: readonly Service[] = this.#store.view((read) => read.all("service"));
    return services.filter((service) => stackOf(service) === stack).map(({ id }) => id);
  }
}
