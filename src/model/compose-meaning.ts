/** How a stack remembers that its files mean what they mean to `docker compose`, and not what they mean to Swarm. */

/** `tsctl up` gives it to each service and to its containers, so that agents know it too. */
export const MEANING_LABEL = "tswarm.stack.meaning";

export type Meaning = "compose";

export function hasComposeMeaning(labels: Readonly<Record<string, string>> | undefined): boolean {
  return labels?.[MEANING_LABEL] === "compose";
}
