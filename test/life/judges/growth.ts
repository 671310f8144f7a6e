/** Judges whether the daemons still grow. This module is pure. */
import type { Footprint } from "../record.js";

export const LEAST_SAMPLES = 8;
const ALLOWANCE = 1.05;

/**
 * Describes the figures that have not stopped growing. They rise and fall with the work and with garbage collection, so a figure grows if even its lowest
 * value in the last quarter of the samples is clearly above all in the first half.
 */
export function growing(samples: readonly Footprint[]): readonly string[] {
  if (samples.length < LEAST_SAMPLES) throw new Error(`${samples.length} samples are too few`);
  return Object.keys(samples[0]!).flatMap((name) => {
    const values = samples.map((sample) => sample[name]!);
    const early = Math.max(...values.slice(0, values.length / 2));
    const late = Math.min(...values.slice(-values.length / 4));
    return late <= early * ALLOWANCE ? [] : `${name}: ${values.join(", ")}`;
  });
}
