/**
 * Words the progress of a stack for files and pipes. A service gets a line when it waits, begins to change and is
 * ready, and for an obstacle that lasts. More would bury the warnings about data and access. The module is pure.
 */

import { getOrAdd } from "../../async/get-or-add.js";
import { readRefusal } from "../../model/status/refusal.js";
import { firstFew } from "../../model/text/format.js";
import { waitEndText } from "../../operations/convergence/verdict-text.js";
import { PREVIOUS_ATTEMPT_PREFIX } from "../../operations/convergence/view.js";
import type { RolloutServiceState } from "../../rollout/steps.js";
import { progressText } from "../service/progress/display.js";
import { Milestones, SIGN_OF_LIFE_MS, waitedText } from "../service/progress/milestones.js";

/** Each new task is silent on its port for a moment, which is worth a line only if it stays so. */
const REASON_DELAY_MS = 5000;
const MAX_AWAITED_SERVICES = 3;

interface LoggedService {
  readonly milestones: Milestones;
  readonly printedReasons: Set<string>;
  hasLine: boolean;
  reason?: { readonly text: string; readonly sinceMs: number };
}

export class ProgressLog {
  readonly #services = new Map<string, LoggedService>();
  #states: readonly RolloutServiceState[] = [];
  #beganMs: number | undefined;
  #lastLineMs = 0;

  /**
   * Returns the lines that are due.
   * @param states undefined if only time has passed; empty if the states so far are out of date
   */
  lines(states: readonly RolloutServiceState[] | undefined, nowMs: number): readonly string[] {
    if (this.#beganMs === undefined) this.#beganMs = this.#lastLineMs = nowMs;
    this.#states = states ?? this.#states;
    const lines = this.#states.filter((state) => this.#isNews(state, nowMs)).map((one) => lineOf(one));
    if (lines.length === 0 && nowMs - this.#lastLineMs >= SIGN_OF_LIFE_MS) {
      const open = this.#states.filter(({ progress }) => progress && !progress.converged);
      const awaited = open.map((state) => lineOf(state, true));
      const which = awaited.length > 0 ? ` for ${firstFew(awaited, MAX_AWAITED_SERVICES)}` : "";
      lines.push(waitedText(nowMs - this.#beganMs) + which);
    }
    if (lines.length > 0) this.#lastLineMs = nowMs;
    return lines;
  }

  #isNews(state: RolloutServiceState, nowMs: number): boolean {
    const { name, progress, waitsFor } = state;
    const logged = getOrAdd(
      this.#services,
      name,
      (): LoggedService => ({ milestones: new Milestones(), printedReasons: new Set(), hasLine: false }),
    );
    const isFirst = !logged.hasLine;
    let isNews: boolean;
    if (progress) {
      // A service that has run all along needs no line.
      const hasRun = isFirst && progress.converged && progress.schedule === undefined;
      const isMilestone = logged.milestones.isNew(progress) && !hasRun;
      isNews = isNewReason(logged, reasonOf(state), nowMs, isMilestone) || isMilestone;
    } else isNews = isFirst && waitsFor.length > 0;
    logged.hasLine ||= isNews;
    return isNews;
  }
}

/**
 * Whether a reason is due. Each is printed once, and the error of a task that has failed is printed at once.
 * @param hasLine whether the service gets a line in any case, which then has the reason
 */
function isNewReason(logged: LoggedService, reason: string, nowMs: number, hasLine: boolean): boolean {
  const text = reason.replace(PREVIOUS_ATTEMPT_PREFIX, "");
  if (logged.reason?.text !== text) logged.reason = { text, sinceMs: nowMs };
  const isDue = hasLine || text !== reason || nowMs - logged.reason.sinceMs >= REASON_DELAY_MS;
  if (text === "" || !isDue || logged.printedReasons.has(text)) return false;
  logged.printedReasons.add(text);
  return true;
}

function reasonOf({ progress }: RolloutServiceState): string {
  const reason = progress?.converged ? undefined : progress?.slots.find((slot) => slot.reason !== "")?.reason;
  // Every update that stops a task first waits for it. The count of stopping tasks says that without an id.
  return reason === undefined || readRefusal(reason).hold?.kind === "predecessor" ? "" : reason;
}

function lineOf(state: RolloutServiceState, isLongWait = false): string {
  return `${state.name}: ${stateText(state, isLongWait)}`;
}

/** Says how far a service is, or what it waits for. An obstacle and a long wait come with their deadline. */
export function stateText(state: RolloutServiceState, isLongWait = false): string {
  const { progress, waitsFor } = state;
  if (!progress) return waitsFor.length === 0 ? "pending" : `waits for ${waitsFor.join(" and ")}`;
  const reason = reasonOf(state);
  const end = reason !== "" || isLongWait ? waitEndText(progress) : "";
  return progressText(progress) + (reason && ` (${reason})`) + end;
}
