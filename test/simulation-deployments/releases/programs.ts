/** The programs that the tests of releases deploy. Each describes what one version of an application does. */

export interface Situation {
  /** The time since the process has started. */
  readonly ageMs: number;
  readonly path: string;
  readonly isCheck: boolean;
  /** How many checks this process has had before. */
  readonly checks: number;
  /** Asks another service of the project. @returns undefined if none of its processes listens */
  ask(service: string): number | undefined;
}

export interface Program {
  /** Without it, the program answers 200. */
  readonly answer?: (situation: Situation) => number;
  /** The only port on which it listens. Without it, it has all that are routed or published. */
  readonly port?: (ageMs: number) => number;
  /** The time until it listens. */
  readonly bootMs?: number;
  /** Is asked once for each task, when it is running. @returns the time until it crashes; undefined if it does not */
  readonly crash?: (situation: Pick<Situation, "ask">) => number | undefined;
  /** Its pre-start step. Without it, the step succeeds within seconds. */
  readonly step?: { readonly afterMs: number; readonly isFailure: boolean };
}

export const SECOND = 1000;
export const MINUTE = 60_000;
export const NEVER = Number.POSITIVE_INFINITY;

export const GOOD: Program = {};
export const answering = (status: number): Program => ({ answer: () => status });
export const crashing = (afterMs: number, bootMs = 0): Program => ({ bootMs, crash: () => afterMs });
/** Answers with this status at first, and with 200 afterwards. */
export const starting = (status: number, forMs: number): Program => ({
  answer: ({ ageMs }) => (ageMs < forMs ? status : 200),
});
/** A web server in front of the service php. */
export const NGINX: Program = { answer: ({ ask }) => ask("php") ?? 502 };
/** Answers 500 while its database is down. */
export const NEEDS_DB: Program = { answer: ({ ask }) => ask("db") ?? 500 };
export const SLOW_DB: Program = { bootMs: 80 * SECOND };

/** Lets so many checks through to the program, and answers 429 to the others. */
export function limited(allowed: number, status: number): Program {
  return { answer: ({ isCheck, checks }) => (isCheck && checks >= allowed ? 429 : status) };
}
