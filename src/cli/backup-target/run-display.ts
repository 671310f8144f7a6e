/** Shows how far a backup is. */
import { type BackupRun, BackupRun_Phase as Phase } from "../../api/generated/tswarm/v1/backups.js";
import { Consistency, type ResticProgress } from "../../api/generated/tswarm/v1/restic.js";
import { Redraw } from "../render/redraw.js";
import { visible } from "../render/table.js";
import type { Terminal } from "../terminal.js";
import { formatRoughSize } from "../values/amount.js";

/** How often a file or a pipe gets a line while a phase goes on. */
const LOG_EVERY_MS = 10_000;
/** Every run waits for a moment before its final pass, which is not worth a line. */
const BRIEF_WAIT_MS = 2000;

/** Gives each phase a line, which a screen redraws while the phase lasts. */
export class RunDisplay {
  readonly #terminal: Terminal;
  #phase: Phase | undefined;
  #waitsSinceMs: number | undefined;
  #screen: Redraw | undefined;
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  /** @param services names those that are stopped for the final pass */
  show(run: BackupRun, progress: ResticProgress | undefined, services: string): void {
    const terminal = this.#terminal;
    if (run.phase === Phase.COPYING && run.prepared) {
      this.#waitsSinceMs ??= terminal.now();
      if (terminal.now() - this.#waitsSinceMs < BRIEF_WAIT_MS) return;
    }
    if (this.#phase !== run.phase) {
      this.#phase = run.phase;
      this.#screen = terminal.isScreen ? new Redraw(terminal) : undefined;
      this.#loggedAtMs = Number.NEGATIVE_INFINITY;
    }
    const isReading = (run.phase === Phase.COPYING && !run.prepared) || run.phase === Phase.FINISHING;
    const line = visible(`  ${phaseText(run, services)}${isReading ? progressText(progress) : ""}`);
    if (this.#screen) this.#screen.draw([line]);
    else if (terminal.now() - this.#loggedAtMs >= LOG_EVERY_MS) {
      terminal.writeError(`${line}\n`);
      this.#loggedAtMs = terminal.now();
    }
  }
}

export function phaseText({ phase, volume, consistency, prepared }: BackupRun, services = ""): string {
  switch (phase) {
    case Phase.CHECKING:
      return "opening the repository";
    case Phase.COPYING:
      if (volume === "") return "copying the manager's state";
      if (prepared) return "waiting until the tasks can be stopped";
      return consistency === Consistency.CONSISTENCY_DUMP
        ? "saving the output of the dump command"
        : "copying the files";
    case Phase.STOPPING:
      return `stopping ${services || "the tasks"} for the final pass`;
    case Phase.FINISHING:
      return "copying the remaining changes";
    default:
      return "removing old backups";
  }
}

function progressText(progress: ResticProgress | undefined): string {
  if (!progress || progress.bytes === 0) return "";
  const total = progress.totalBytes >= progress.bytes ? ` of ${formatRoughSize(progress.totalBytes)}` : "";
  return `: ${formatRoughSize(progress.bytes)}${total}`;
}
