/** The words in which the leader declines to put a volume beside another member of its service. Clients recognize them, so they must not change. */

const WORDS = "would share a node with another member of its service";

/** @param problems why the nodes were not chosen */
export function siblingRefusal(volume: string, problems: readonly string[]): string {
  return `volume ${volume} ${WORDS} (${problems.join("; ")})`;
}

export function isSiblingRefusal(message: string): boolean {
  return message.includes(WORDS);
}
