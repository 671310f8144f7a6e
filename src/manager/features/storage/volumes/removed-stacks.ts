/** Records in the pins of a removed stack which application it ran, so that a later deployment recognizes its data. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { timestampOf } from "../../../../api/time.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { applicationOf } from "../../../../model/stacks/stack-application.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { Store } from "../../../../store/store.js";
import type { Selector } from "../../../../store/watch-hub.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import { PINS } from "./records.js";
import { usesOf } from "./volume-users.js";

/** A stack is removed service by service. Those that went longer than this before the next one were only pruned. */
const PAUSE_MS = 60_000;

export class RemovedStacks implements Reconciler {
  readonly name = "removed stacks";
  readonly selectors: readonly Selector[] = [{ kind: "service" }];
  readonly #removals = new Map<string, { readonly services: Service[]; readonly atMs: number }>();

  constructor(private readonly store: Store) {}

  begin(): void {}

  noticed(events: readonly StoreEvent[]): boolean {
    const atMs = this.store.clock.now();
    let isDue = false;
    for (const event of events) {
      if (event.kind !== "service" || event.action !== "remove") continue;
      const stack = stackOf(event.object);
      if (stack === undefined) continue;
      const last = this.#removals.get(stack);
      const services = last && atMs - last.atMs < PAUSE_MS ? last.services : [];
      services.push(event.object);
      this.#removals.set(stack, { services, atMs });
      isDue = true;
    }
    return isDue;
  }

  async reconcile(): Promise<undefined> {
    const { store } = this;
    for (const [stack, { services, atMs }] of this.#removals) {
      if (store.view((read) => read.all("service").some((one) => stackOf(one) === stack))) continue;
      this.#removals.delete(stack);
      const specs = services.map(({ spec }) => spec!);
      const application = applicationOf(stack, specs);
      const uses = store.view((read) => services.flatMap((one) => usesOf(one, read)));
      await store.batch(uses, (tx, { name }) => {
        const pin = PINS.get(tx, name);
        if (pin?.hasData) PINS.put(tx, { ...pin, application, stackRemoved: timestampOf(atMs) });
      });
    }
  }
}
