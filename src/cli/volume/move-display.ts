/** Shows how far the move of a volume is. */
import { VolumeMove_Phase as Phase, type VolumeMove } from "../../api/generated/tswarm/v1/volume_pins.js";
import { Redraw } from "../render/redraw.js";
import type { Terminal } from "../terminal.js";
import { formatRoughSize } from "../values/amount.js";

/** How often a file or a pipe gets a line while a pass goes on. */
const LOG_EVERY_MS = 10_000;
/** A pass has to be watched for this long before its rate means something. */
const MIN_RATE_MS = 1000;

/** A phase or pass, as it was first seen. */
interface Step {
  readonly key: string;
  readonly sinceMs: number;
  readonly sentBytes: number;
}

/** Gives each phase and pass a line, which a screen redraws while the step lasts. */
export class MoveDisplay {
  readonly #terminal: Terminal;
  #step: Step | undefined;
  #screen: Redraw | undefined;
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  show(move: VolumeMove, sentBytes: number): void {
    const terminal = this.#terminal;
    const nowMs = terminal.now();
    const key = `${move.phase}/${move.pass}`;
    if (this.#step?.key !== key) {
      this.#step = { key, sinceMs: nowMs, sentBytes };
      this.#screen = terminal.isScreen ? new Redraw(terminal) : undefined;
      this.#loggedAtMs = Number.NEGATIVE_INFINITY;
    }
    // A new leader reports nothing until it has asked the source.
    if (sentBytes < this.#step.sentBytes) this.#step = { key, sinceMs: nowMs, sentBytes };
    const spanMs = nowMs - this.#step.sinceMs;
    const bytesPerSecond = spanMs < MIN_RATE_MS ? 0 : ((sentBytes - this.#step.sentBytes) * 1000) / spanMs;
    const line = `  ${stepText(move, sentBytes, bytesPerSecond)}`;
    if (this.#screen) this.#screen.draw([line]);
    else if (nowMs - this.#loggedAtMs >= LOG_EVERY_MS) {
      terminal.writeError(`${line}\n`);
      this.#loggedAtMs = nowMs;
    }
  }
}

function stepText({ phase, pass, volumes }: VolumeMove, sentBytes: number, bytesPerSecond: number): string {
  if (phase === Phase.CHECKING) return "checking disk space and images";
  if (phase === Phase.STOPPING) return "stopping the tasks";
  const rate = bytesPerSecond > 0 ? `, ${formatRoughSize(bytesPerSecond)}/s` : "";
  const sent = sentBytes > 0 ? `: ${formatRoughSize(sentBytes)} sent${rate}` : "";
  if (phase === Phase.FINISHING) return `copying the remaining changes and syncing to disk${sent}`;
  if (pass > 1) return `copying changes (pass ${pass})${sent}`;
  return `copying ${formatRoughSize(volumes.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0))}${sent}`;
}
