/** The umask of a container. SwarmKit has no field for it, so it is a label. */
import { UMASK_LABEL } from "./labels/spec-labels.js";

/** The first release of Docker Engine that sets a umask, and its version of the API. */
export const UMASK_SINCE = { engine: "29.8", api: "1.56" } as const;

export function parseUmask(text: string): number | undefined {
  return /^0?[0-7]{1,3}$/.test(text) ? Number.parseInt(text, 8) : undefined;
}

export function umaskOf(labels: Readonly<Record<string, string>> | undefined): number | undefined {
  return parseUmask(labels?.[UMASK_LABEL] ?? "");
}
