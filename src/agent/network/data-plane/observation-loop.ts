/** Runs an observation for `tsctl net inspect` in short slices, between which the data plane takes changes. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { ObservedItem, ObserveRequest, ObserveResult } from "../../../api/generated/tswarm/v1/link.js";
import { Observation } from "../inspect/observation.js";
import type { KernelPort } from "../kernel/kernel-port.js";
import type { DataPlane } from "./data-plane.js";
import type { DataPlaneOptions } from "./data-plane-protocol.js";
import { SLICE_MS } from "./resync-loop.js";

export interface ObservationLoopOptions {
  readonly plane: DataPlane;
  readonly kernel: KernelPort;
  readonly options: DataPlaneOptions;
  /** Applies the changes that are waiting. */
  readonly flush: () => void;
  /** Gets the items of each step, since copying all at once to another thread would be a long pause too. */
  readonly onItems: (items: readonly ObservedItem[]) => void;
}

/**
 * It gives up when the inspector has, so that the questions to a slow node do not pile up.
 * @returns the result without its items, or with the reason why the kernel could not be read
 */
export async function observeInSlices(request: ObserveRequest, loop: ObservationLoopOptions): Promise<ObserveResult> {
  const { plane, kernel, options, flush, onItems } = loop;
  const { requestId, timeoutMs } = request;
  const failed = (error: string): ObserveResult => ({
    requestId,
    error,
    loadBalancer: "",
    packetFilter: "",
    items: [],
    paths: [],
  });
  const endMs = performance.now() + (timeoutMs || Number.POSITIVE_INFINITY);
  flush();
  const steps = new Observation(plane, kernel, request, options).steps();
  while (performance.now() < endMs) {
    const untilMs = performance.now() + SLICE_MS;
    try {
      do {
        const step = steps.next();
        if (step.done) return step.value;
        if (step.value.length > 0) onItems(step.value);
      } while (performance.now() < untilMs);
    } catch (error) {
      return failed(error instanceof Error ? error.message : String(error));
    }
    await nextTurn();
    flush();
  }
  return failed(`no response within ${timeoutMs} ms`);
}
