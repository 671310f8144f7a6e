/** Joins the pages in which a node sends all its items. With hundreds of services, they do not fit into one message. */
import type { ObserveResult } from "../../api/generated/tswarm/v1/link.js";

/** A node ends a page before the next sandbox once it has this many items, which take about a megabyte. */
export const PAGE_ITEMS = 10_000;
/** A faulty node must not fill the memory of a leader or a client. */
const MAX_PAGES = 200;

/** @param ask returns the page that begins at a sandbox @throws what `ask` throws */
export async function withLaterPages(
  first: ObserveResult,
  ask: (fromSandboxId: string) => Promise<ObserveResult>,
): Promise<ObserveResult> {
  const pages = [first];
  let last = first;
  while (last.nextSandboxId !== undefined) {
    if (pages.length >= MAX_PAGES) throw new Error(`the node has more than ${MAX_PAGES * PAGE_ITEMS} items`);
    last = await ask(last.nextSandboxId);
    pages.push(last);
  }
  return { ...last, items: pages.flatMap(({ items }) => items) };
}
