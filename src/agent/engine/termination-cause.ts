/**
 * Finds out who ended a container. The container's state does not say so, and a program that was told to stop often exits with 0, like one
 * that has finished its work. The last events that the engine remembers tell the difference.
 */
import type { Clock } from "../../async/clock.js";
import { bootTimeMs } from "../../host/boot-time.js";
import { parseSignal, signalOfStatus } from "../runtime/exit-status.js";
import type { EngineClient } from "./engine-client.js";
import { EngineError } from "./engine-error.js";
import type { ContainerDetails, EngineEvent } from "./engine-types.js";

export type TerminationCause =
  | "itself"
  /** Somebody stopped it through the engine. */
  | "somebody"
  /** The engine is stopping, or was restarted. */
  | "engine"
  /** The host was restarted. */
  | "host";

/** The number of events, of all kinds, that a Docker Engine keeps in its buffer. */
const EVENT_BUFFER_SIZE = 256;
/** A busy engine may take this long to answer. If systemd holds the socket of a stopped engine, there is no answer at all. */
const LISTENING_TIMEOUT_MS = 10_000;

export interface EngineLifecycle {
  /** Whether the engine keeps containers running while it is down. */
  readonly keepsContainers: boolean;
  /** When the engine last came back, in milliseconds since 1970; 0 when it has not been down. */
  readonly backMs: number;
  /** Resolves when both values are known for the engine that answers now. */
  following(): Promise<void>;
}

export async function findTerminationCause(
  client: EngineClient,
  clock: Clock,
  container: ContainerDetails,
  engine: EngineLifecycle,
): Promise<TerminationCause> {
  if (!engine.keepsContainers && !(await client.isListening(LISTENING_TIMEOUT_MS))) return "engine";
  const timeout = new AbortController();
  await Promise.race([engine.following(), clock.pause(LISTENING_TIMEOUT_MS, timeout.signal)]);
  timeout.abort();
  const { keepsContainers, backMs } = engine;
  // The events of the current millisecond are included.
  const until = String((clock.now() + 1) / 1000);
  const events = async (filters: object) =>
    client.lines<EngineEvent>({ path: "/events", query: { since: "1", until, filters: JSON.stringify(filters) } });
  try {
    // The container may have run earlier tasks.
    const startedMs = Date.parse(container.State.StartedAt);
    const all = await events({ container: [container.Id], event: ["kill", "die"] });
    const own = all.filter(({ timeNano }) => !(timeNano / 1e6 < startedMs));
    if (own.some(isEnd)) return causeFromEvents(own, backMs, container.Config.StopSignal);
    return causeWithoutEvents(container, await events({}), keepsContainers, bootTimeMs(clock.now()));
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    return keepsContainers ? "itself" : "engine";
  }
}

const isEnd = ({ Action: action }: EngineEvent) => action === "die";

/**
 * Decides from a container's events who ended it. An engine that starts and finds running containers that it should not keep stops them
 * before it answers any request; they may end later. This function is pure.
 * @param own the container's events, including its end
 */
export function causeFromEvents(own: readonly EngineEvent[], backMs: number, stopSignal = "SIGTERM"): TerminationCause {
  const ending = new Set(["SIGKILL", "SIGTERM", "SIGINT", parseSignal(stopSignal)]);
  // Other signals ask many programs to reload or to report, and count only if the program has died of them.
  const signalled = signalOfStatus(Number(own.findLast(isEnd)?.Actor.Attributes?.exitCode));
  if (signalled) ending.add(signalled);
  const killEvent = own.findLast(
    ({ Action: action, Actor: actor }) => action === "kill" && ending.has(parseSignal(actor.Attributes?.signal ?? "")),
  );
  if (!killEvent) return "itself";
  return killEvent.timeNano / 1e6 < backMs ? "engine" : "somebody";
}

/**
 * Decides who ended a container whose end this engine has not seen or no longer remembers. This function is pure.
 * @param remembered all events that the engine still remembers
 * @param bootedMs when the host was started, in milliseconds since 1970
 */
export function causeWithoutEvents(
  { State: { StartedAt: startedAt, FinishedAt: finishedAt } }: ContainerDetails,
  remembered: readonly EngineEvent[],
  keepsContainers: boolean,
  bootedMs: number,
): TerminationCause {
  if (Date.parse(startedAt) < bootedMs) return "host";
  if (keepsContainers) return "itself";
  const oldestMs = remembered.length < EVENT_BUFFER_SIZE ? 0 : (remembered[0]?.timeNano ?? 0) / 1e6;
  return Date.parse(finishedAt) < oldestMs ? "itself" : "engine";
}
