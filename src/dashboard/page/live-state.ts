/** What the page knows from its stream, and how each message changes that. These functions are pure. */
import type { Session, StreamMessage } from "../protocol.js";

/** The number of items that are kept of a followed part, such as log lines. */
export const MAX_ITEMS = 2000;

export interface PartState {
  readonly data?: unknown;
  readonly items?: readonly unknown[];
  readonly failure?: string;
  /** Whether it is from an earlier stream. It is shown until the present one replaces it, so that nothing flickers. */
  readonly isLeftOver?: boolean;
}

export interface LiveState {
  /** What the parts describe: see `subjectOf`. */
  readonly subject: string;
  readonly parts: Readonly<Record<string, PartState>>;
  readonly session: Session | undefined;
  /** Why the data may be out of date; empty while it is live. */
  readonly stale: string;
  /** When the data was last known to be live, by the server's clock. */
  readonly liveAtMs: number | undefined;
  /** How far the server's clock is ahead of the browser's. */
  readonly clockOffsetMs: number;
}

export const NOTHING_KNOWN: LiveState = {
  subject: "",
  parts: {},
  session: undefined,
  stale: "",
  liveAtMs: undefined,
  clockOffsetMs: 0,
};

/** Returns the state with which a new stream begins. Of another subject's parts, only that of the shell still holds. */
export function reopened(state: LiveState, subject: string): LiveState {
  const kept = Object.entries(state.parts).filter(([name]) => subject === state.subject || name === "shell");
  const parts = Object.fromEntries(kept.map(([name, part]) => [name, { ...part, isLeftOver: true }]));
  return { ...state, subject, parts };
}

/** @param nowMs the browser's time */
export function received(state: LiveState, message: StreamMessage, nowMs: number): LiveState {
  if (message.kind === "status") {
    const { session, stale } = message;
    const liveAtMs = stale === "" ? message.nowMs : state.liveAtMs;
    return { ...state, session, stale, liveAtMs, clockOffsetMs: message.nowMs - nowMs };
  }
  return { ...state, parts: { ...state.parts, [message.name]: nextPart(state.parts[message.name] ?? {}, message) } };
}

function nextPart(part: PartState, message: Exclude<StreamMessage, { readonly kind: "status" }>): PartState {
  const earlier = part.isLeftOver ? undefined : part.items;
  switch (message.kind) {
    case "part":
      return { data: message.data };
    case "items":
      return { items: [...(earlier ?? []), ...message.items].slice(-MAX_ITEMS) };
    case "failure":
      return { items: earlier, failure: message.message };
  }
}
