/** Shows how something is doing by a shape and by words, and never by colour alone. */
import type { ComponentChildren } from "preact";
import type { Tone } from "../../views/tone.js";

const DISC = "M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1z";

/** Each tone's filled shape, and the mark that is drawn on it. */
const SHAPES: Readonly<Record<Tone, readonly [shape: string, mark: string]>> = {
  ok: [DISC, "M5 8.2l2.1 2.1L11 6"],
  busy: [DISC, "M8 4.6V8l2.2 1.6"],
  warning: [
    "M6.8 1.9a1.4 1.4 0 0 1 2.4 0l6.2 10.8a1.4 1.4 0 0 1-1.2 2.1H1.8a1.4 1.4 0 0 1-1.2-2.1z",
    "M8 5.8v3.4M8 11.9v.1",
  ],
  error: ["M5.1 1h5.8L15 5.1v5.8L10.9 15H5.1L1 10.9V5.1z", "M5.6 5.6l4.8 4.8M10.4 5.6l-4.8 4.8"],
  idle: [DISC, "M5.2 8h5.6"],
};

/** @param label for screen readers, where no text beside the icon says the same */
export function StatusIcon({ tone, label }: { readonly tone: Tone; readonly label?: string }) {
  const [shape, mark] = SHAPES[tone];
  return (
    <svg class={`status-icon ${tone}`} viewBox="0 0 16 16" role="img" aria-label={label} aria-hidden={!label}>
      <path d={shape} />
      <path class="mark" d={mark} />
    </svg>
  );
}

interface StatusProps {
  readonly tone: Tone;
  readonly children: ComponentChildren;
}

export function Badge({ tone, children }: StatusProps) {
  return (
    <span class={`badge ${tone}`}>
      <StatusIcon tone={tone} />
      {children}
    </span>
  );
}

/** A quieter badge, for tables. */
export function State({ tone, children }: StatusProps) {
  return (
    <span class={`state ${tone}`}>
      <StatusIcon tone={tone} />
      <span>{children}</span>
    </span>
  );
}

/** A bar that repeats numbers which stand beside it. */
export function Meter({ value, max, tone }: { readonly value: number; readonly max: number; readonly tone?: Tone }) {
  return (
    <span class={`meter ${tone ?? ""}`} aria-hidden="true">
      <span style={{ width: `${max > 0 ? Math.min(100, (100 * value) / max) : 0}%` }} />
    </span>
  );
}
