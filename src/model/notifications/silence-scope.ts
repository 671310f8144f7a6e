import type { Silence } from "../../api/generated/tswarm/v1/silences.js";

export const SILENCED_OBJECTS = ["node", "stack", "service"] as const;

/** Returns "node h1", "problem clock" or "problem clock of node h1". */
export function scopeText({ scope }: Silence): string {
  const { objectKind, objectName, problem } = scope!;
  return [problem && `problem ${problem}`, objectKind && `${objectKind} ${objectName}`].filter(Boolean).join(" of ");
}
