/** The view is in the URL's query, so that links, bookmarks, back and forward work. */
import { useLayoutEffect, useState } from "preact/hooks";
import type { Route } from "../protocol.js";

/** A route whose empty and undefined parameters are left out. */
export type Target = Readonly<Record<string, string | undefined>>;

const listeners = new Set<() => void>();
let current = read();

function read(): Route {
  return Object.fromEntries(new URLSearchParams(location.search));
}

function changed(): void {
  current = read();
  for (const listener of listeners) listener();
}

export function hrefOf(target: Target): string {
  const entries = Object.entries(target).filter((entry): entry is [string, string] => Boolean(entry[1]));
  return `?${new URLSearchParams(entries)}`;
}

/** Names what a route shows. Its other parameters, such as a tab or a search, only refine that. */
export function subjectOf({ view = "overview", stack = "", id = stack }: Route): string {
  return `${view}/${id}`;
}

/** @param replace adds no entry to the browser's history, as for each key of a search */
export function navigate(target: Target, { replace = false } = {}): void {
  const href = hrefOf(target);
  if (href === hrefOf(current)) return;
  if (!replace) history.replaceState({ scrollY }, "");
  history[replace ? "replaceState" : "pushState"](null, "", href === "?" ? location.pathname : href);
  changed();
}

/** Returns how far the page was scrolled when the user left this entry of the history. */
export function savedScroll(): number {
  return (history.state as { readonly scrollY?: number } | null)?.scrollY ?? 0;
}

export function useRoute(): Route {
  const [, setRoute] = useState(current);
  useLayoutEffect(() => {
    const listener = () => setRoute(current);
    listeners.add(listener);
    return () => void listeners.delete(listener);
  }, []);
  return current;
}

/** Makes links to other views, and the browser's back and forward, change the view without loading the page again. */
export function followLinks(): void {
  // The browser would restore the position before the view's data has arrived.
  history.scrollRestoration = "manual";
  addEventListener("popstate", changed);
  addEventListener("click", (event) => {
    const href = (event.target as Element).closest("a")?.getAttribute("href");
    const isPlain = event.button === 0 && !(event.ctrlKey || event.metaKey || event.shiftKey || event.altKey);
    if (!href?.startsWith("?") || !isPlain || event.defaultPrevented) return;
    event.preventDefault();
    navigate(Object.fromEntries(new URLSearchParams(href)));
  });
}
