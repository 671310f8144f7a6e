/** Keeps the tab's one stream open while the tab is visible, and gives its data to the screens. */
import { createContext } from "preact";
import { useContext, useEffect, useLayoutEffect, useState } from "preact/hooks";
import type { Route, Session } from "../protocol.js";
import { RequestError, readStream } from "./api.js";
import { type LiveState, NOTHING_KNOWN, received, reopened } from "./live-state.js";
import { hrefOf, subjectOf } from "./route.js";

/** The server sends its status at least every 5 s. */
const SILENCE_MS = 12_000;
const FIRST_RETRY_MS = 250;
const MAX_RETRY_MS = 4000;
const NO_SERVER = "the dashboard's server does not answer";
const UNAUTHORIZED = 401;

export const Live = createContext<LiveState>(NOTHING_KNOWN);

type Update = (change: (state: LiveState) => LiveState) => void;

/** Follows the view of a route. @param onSignedOut is called with the server's reason */
export function useStream(route: Route, onSignedOut: (reason: string, hadSession: boolean) => void): LiveState {
  const [state, update] = useState(NOTHING_KNOWN);
  const [refusal, setRefusal] = useState<string>();
  const isVisible = useVisibility();
  const query = hrefOf(route);
  const subject = subjectOf(route);
  useLayoutEffect(() => {
    if (!isVisible) return undefined;
    const closed = new AbortController();
    void follow(query, subject, update, closed.signal).then(setRefusal);
    return () => closed.abort();
  }, [query, subject, isVisible]);
  useEffect(() => {
    if (refusal !== undefined) onSignedOut(refusal, state.session !== undefined);
  }, [refusal]);
  // A screen must not see the parts of the one before, not even once.
  return state.subject === subject ? state : reopened(state, subject);
}

/** Reads the stream, and opens it again when it breaks or falls silent. @returns why the server wants a sign-in; undefined once it is closed */
async function follow(
  query: string,
  subject: string,
  update: Update,
  closed: AbortSignal,
): Promise<string | undefined> {
  for (let retryMs = FIRST_RETRY_MS; !closed.aborted; retryMs = Math.min(2 * retryMs, MAX_RETRY_MS)) {
    const attempt = new AbortController();
    const end = () => attempt.abort();
    closed.addEventListener("abort", end);
    let silence = setTimeout(end, SILENCE_MS);
    let stale = NO_SERVER;
    update((state) => reopened(state, subject));
    try {
      for await (const messages of readStream(query, attempt.signal)) {
        if (closed.aborted) break;
        clearTimeout(silence);
        silence = setTimeout(end, SILENCE_MS);
        retryMs = FIRST_RETRY_MS;
        update((state) => messages.reduce((next, message) => received(next, message, Date.now()), state));
      }
    } catch (error) {
      if (error instanceof RequestError && error.status === UNAUTHORIZED) return error.message;
      if (error instanceof RequestError) stale = error.message;
    } finally {
      clearTimeout(silence);
      closed.removeEventListener("abort", end);
    }
    if (closed.aborted) break;
    update((state) => ({ ...state, stale }));
    await new Promise((wake) => setTimeout(wake, retryMs));
  }
  return undefined;
}

function useVisibility(): boolean {
  const [isVisible, setVisible] = useState(!document.hidden);
  useLayoutEffect(() => {
    const listener = () => setVisible(!document.hidden);
    document.addEventListener("visibilitychange", listener);
    return () => document.removeEventListener("visibilitychange", listener);
  }, []);
  return isVisible;
}

/** Returns a computed part of the view; neither data nor a failure before it has arrived. */
export function usePart<Data>(name: string): { readonly data?: Data; readonly failure?: string } {
  const { data, failure } = useContext(Live).parts[name] ?? {};
  return { data: data as Data | undefined, failure };
}

/** Returns the newest items of a followed part; undefined before the first ones have arrived. */
export function useItems<Item>(name: string): { readonly items?: readonly Item[]; readonly failure?: string } {
  const { items, failure } = useContext(Live).parts[name] ?? {};
  return { items: items as readonly Item[] | undefined, failure };
}

export function useSession(): Session | undefined {
  return useContext(Live).session;
}

/** Returns the time by the server's clock, and renders the component again every second. */
export function useNow(): number {
  const [, tick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => tick((count) => count + 1), 1000);
    return () => clearInterval(timer);
  }, []);
  return Date.now() + useContext(Live).clockOffsetMs;
}
