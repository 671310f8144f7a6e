/** Shows how far a backup is. */
import { type BackupRun, BackupRun_Phase as Phase } from "../../api/generated/tswarm/v1/backups.js";
import { Consistency, type ResticProgress } from "../../api/generated/tswarm/v1/restic.js";
import type { Terminal } from "../terminal.js";
import { formatRoughSize } from "../values/amount.js";
import { StepLines } from "../volume/follow-operation.js";

/** Every run waits for a moment before its final pass, which is not worth a line. */
const BRIEF_WAIT_MS = 2000;

/** Gives each phase a line. */
export class RunDisplay {
  readonly #terminal: Terminal;
  readonly #lines: StepLines;
  #waitsSinceMs: number | undefined;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
    this.#lines = new StepLines(terminal);
  }

  /** @param services names those that are stopped for the final pass */
  show(run: BackupRun, progress: ResticProgress | undefined, services: string): void {
    const terminal = this.#terminal;
    if (run.phase === Phase.COPYING && run.prepared) {
      this.#waitsSinceMs ??= terminal.now();
      if (terminal.now() - this.#waitsSinceMs < BRIEF_WAIT_MS) return;
    }
    const isReading =
      (run.phase === Phase.COPYING && !run.prepared) || run.phase === Phase.FINISHING || run.isUnchecked;
    this.#lines.show(
      run.isUnchecked ? "check" : run.phase,
      `${phaseText(run, services)}${isReading ? progressText(progress) : ""}`,
    );
  }
}

export function phaseText(
  { phase, volume, consistency, prepared, isUnchecked, budgetWait, freezes }: BackupRun,
  services = "",
): string {
  switch (phase) {
    case Phase.CHECKING:
      return "opening the repository";
    case Phase.COPYING:
      if (volume === "") return "copying the manager's state";
      if (budgetWait) return `waiting, because ${budgetWait}`;
      if (prepared)
        return freezes ? "waiting for the other volumes of its tasks" : "waiting until the tasks can be stopped";
      return consistency === Consistency.CONSISTENCY_DUMP
        ? "saving the output of the dump command"
        : "copying the files";
    case Phase.STOPPING:
      return `stopping ${services || "the tasks"} for the final pass`;
    case Phase.FINISHING:
      return `copying the remaining changes${freezes ? " while the writers are frozen" : ""}`;
    default:
      return isUnchecked ? "checking the repository" : "removing old backups";
  }
}

export function progressText(progress: ResticProgress | undefined): string {
  if (!progress || progress.bytes === 0) return "";
  const total = progress.totalBytes >= progress.bytes ? ` of ${formatRoughSize(progress.totalBytes)}` : "";
  return `: ${formatRoughSize(progress.bytes)}${total}`;
}
