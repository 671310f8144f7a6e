import { TaskState } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { waitEndText } from "../../../operations/convergence/verdict-text.js";
import { PREVIOUS_ATTEMPT_PREFIX, type Progress, type SlotProgress } from "../../../operations/convergence/view.js";
import type { NameOf } from "../../names.js";
import { Redraw } from "../../render/redraw.js";
import { displayWidth, visible } from "../../render/table.js";
import { taskState } from "../../render/words.js";
import { wrap } from "../../render/wrap.js";
import type { Terminal } from "../../terminal.js";
import { Milestones, SIGN_OF_LIFE_MS, waitedText } from "./milestones.js";

/** Shows how a service converges. */
export interface Display {
  show(progress: Progress): void;
  /** Ends the display with a last line. */
  end(line: string): void;
}

/** The limit on lines for single slots, so that the display fits on a terminal of 24 rows. */
const MAX_SLOT_LINES = 20;
/** A display that cannot redraw prints a reason only once it has lasted this long, which keeps transient states out of logs. */
const REASON_DELAY_MS = 1000;

/** Returns a display that redraws its lines on a screen, or one that only appends lines, for files and pipes. */
export function progressDisplay(terminal: Terminal, serviceName: string, nodeOf: NameOf): Display {
  return terminal.isScreen ? screenDisplay(terminal, serviceName, nodeOf) : logDisplay(terminal, serviceName, nodeOf);
}

/** A display that shows nothing. */
export const silentDisplay: Display = { show() {}, end() {} };

/**
 * Returns the lines for a screen: the total, then one for each slot.
 * @param maxSlots with more slots than this, only those that have a reason get a line
 */
export function progressLines(
  progress: Progress,
  serviceName: string,
  nodeOf: NameOf,
  maxSlots = MAX_SLOT_LINES,
): string[] {
  const { slots } = progress;
  const shown = slots.length <= maxSlots ? slots : slots.filter(({ reason }) => reason !== "").slice(0, maxSlots);
  const end = slots.some(({ reason }) => reason !== "") ? waitEndText(progress) : "";
  return [`overall: ${progressText(progress)}${end}`, ...shown.map((slot) => slotLine(slot, serviceName, nodeOf))];
}

/** Says in a few words how far a service is. */
export function progressText({ running, serving, completed, wanted, stopping, step, schedule }: Progress): string {
  if (schedule !== undefined) return schedule;
  if (step !== undefined) return visible(step);
  const total = wanted === undefined ? "no eligible node yet" : totalText(running, serving, completed, wanted);
  return stopping > 0 ? `${total}, ${stopping} stopping` : total;
}

function totalText(running: number, serving: number, completed: number | undefined, wanted: number): string {
  if (completed === undefined && serving > running) return `${running} of ${wanted} tasks updated, ${serving} running`;
  if (completed === undefined) return `${running} of ${wanted} tasks running`;
  return `${completed} of ${wanted} tasks completed, ${running} running`;
}

function slotLine(slot: SlotProgress, serviceName: string, nodeOf: NameOf): string {
  const where = slot.slot > 0 && slot.nodeId !== "" ? ` on ${nodeOf(slot.nodeId)}` : "";
  const state = slot.state === undefined ? "waiting for its turn" : taskState(slot.state) + where;
  return visible(`${slotName(slot, serviceName, nodeOf)}: ${state}${slot.reason === "" ? "" : ` (${slot.reason})`}`);
}

function slotName(slot: SlotProgress, serviceName: string, nodeOf: NameOf): string {
  return `${serviceName}.${slot.slot > 0 ? slot.slot : nodeOf(slot.nodeId) || "?"}`;
}

/**
 * Wraps the lines, which a screen would cut. If there are too few rows for that, it wraps only those that explain why a
 * task is held back, because they end with the commands that help.
 */
export function fitToScreen(
  lines: readonly string[],
  slots: readonly SlotProgress[],
  terminal: Terminal,
  indent = "  ",
): string[] {
  const [cells, rows] = [terminal.columns() - 1, terminal.rows() - 1];
  const wrapWhole = (line: string): string[] => wrap(line, cells, indent).flatMap((part) => inPieces(part, cells));
  const all = lines.flatMap(wrapWhole);
  if (all.length <= rows) return all;
  const reasons = slots.filter(({ isAdvice }) => isAdvice).map(({ reason }) => visible(reason));
  const isHeldBack = (line: string) => reasons.some((reason) => line.includes(reason));
  return lines.flatMap((line) => (isHeldBack(line) ? wrapWhole(line) : line)).slice(0, Math.max(lines.length, rows));
}

/** Breaks a word that is longer than a line, such as an image with its digest. */
function inPieces(line: string, cells: number): string[] {
  if (displayWidth(line) <= cells) return [line];
  const pieces = [""];
  for (const character of line) {
    if (displayWidth(pieces.at(-1) + character) > cells) pieces.push(character);
    else pieces[pieces.length - 1] += character;
  }
  return pieces;
}

function screenDisplay(terminal: Terminal, serviceName: string, nodeOf: NameOf): Display {
  const screen = new Redraw(terminal);
  return {
    show: (progress) => {
      // Lines that have scrolled off the top of the screen cannot be redrawn.
      const maxSlots = Math.min(MAX_SLOT_LINES, terminal.rows() - 2);
      screen.draw(fitToScreen(progressLines(progress, serviceName, nodeOf, maxSlots), progress.slots, terminal));
    },
    end: (line) => terminal.writeError(`${line}\n`),
  };
}

function logDisplay(terminal: Terminal, serviceName: string, nodeOf: NameOf): Display {
  const milestones = new Milestones();
  const beganMs = terminal.now();
  let lastLineMs = beganMs;
  const print = (line: string): void => {
    terminal.writeError(`${line}\n`);
    lastLineMs = terminal.now();
  };
  /** For each slot, the reason, the time since when it holds, and whether it was printed. */
  const reasons = new Map<string, { readonly reason: string; readonly sinceMs: number; isPrinted: boolean }>();
  return {
    show(progress) {
      const total = `${serviceName}: ${progressText(progress)}`;
      if (milestones.isNew(progress)) print(total);
      else if (terminal.now() - lastLineMs >= SIGN_OF_LIFE_MS)
        print(`${waitedText(terminal.now() - beganMs)} for ${total}${waitEndText(progress)}`);
      for (const slot of progress.slots) {
        if (slot.state === TaskState.RUNNING) reasons.delete(slot.key);
        // A new attempt has begun; if it fails for the same reason, that is not printed again.
        if (slot.reason === "" || slot.state === TaskState.RUNNING) continue;
        const known = reasons.get(slot.key);
        const reason = slot.reason.replace(PREVIOUS_ATTEMPT_PREFIX, "");
        if (known?.reason !== reason) {
          reasons.set(slot.key, { reason, sinceMs: terminal.now(), isPrinted: false });
        } else if (!known.isPrinted && terminal.now() - known.sinceMs >= REASON_DELAY_MS) {
          known.isPrinted = true;
          print(slotLine(slot, serviceName, nodeOf));
        }
      }
    },
    end: (line) => terminal.writeError(`${serviceName}: ${line}\n`),
  };
}
