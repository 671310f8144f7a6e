import { HOST, type NamespaceKey } from "./kernel-objects.js";
import { describeStep, type Step } from "./steps.js";

/** A step that the kernel refused, or that was skipped because the kernel had refused a step it depends on. */
export interface StepFailure {
  readonly step: Step;
  /** The namespace that the step applies to. */
  readonly place: NamespaceKey;
  /** Symbolic errno, such as `EEXIST`; absent for a step that was skipped. */
  readonly code?: string;
  /** Says what was tried, on which object and where, and what the kernel answered. */
  readonly text: string;
}

export interface ApplyReport {
  /** Number of steps that were carried out. */
  readonly done: number;
  readonly failures: readonly StepFailure[];
}

/** Describes a step that the kernel refused. */
export function refusedStep(step: Step, error: Error, advice = ""): StepFailure {
  const code = "code" in error && typeof error.code === "string" ? error.code : undefined;
  return {
    step,
    place: step.place,
    ...(code === undefined ? {} : { code }),
    text: `${describeStep(step)}: ${error.message}${advice}`,
  };
}

/** Describes a step that was skipped because something that it needs could not be created. */
export function skippedStep(step: Step, cause: string): StepFailure {
  return { step, place: step.place, text: `${describeStep(step)}: skipped, because there is no ${cause}` };
}

export function describeNamespace(namespace: NamespaceKey): string {
  return namespace === HOST ? "the host's namespace" : `namespace ${namespace}`;
}
