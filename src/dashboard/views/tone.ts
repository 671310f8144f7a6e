/** How something is doing. The page gives each tone a colour and a shape. */
export type Tone = "ok" | "busy" | "warning" | "error" | "idle";

export interface Status {
  readonly tone: Tone;
  readonly text: string;
}

/** The tones in the order in which they need attention. */
const URGENCY: readonly Tone[] = ["error", "warning", "busy", "ok", "idle"];

export function byUrgency(a: Tone, b: Tone): number {
  return URGENCY.indexOf(a) - URGENCY.indexOf(b);
}

export function needsAttention(tone: Tone): boolean {
  return tone === "error" || tone === "warning";
}

/** How many of some objects are as they should be. */
export interface Share {
  readonly good: number;
  readonly all: number;
}
