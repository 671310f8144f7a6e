/** Asks the operator what a restore needs to know. */
import type { BackupChoice } from "../../api/generated/tswarm/v1/restores.js";
import { timestampMs, utcText } from "../../api/time.js";
import { consistencyText } from "../../operations/backups/wording.js";
import { CommandError, UsageError } from "../failure.js";
import { renderTable, visible } from "../render/table.js";
import type { Terminal } from "../terminal.js";
import { formatRoughSize } from "../values/amount.js";

/** Reads answers from a terminal, which passes on one line at a time. Closing ends the input, so all questions share one reader. */
export class Answers {
  readonly #terminal: Terminal;
  #input: AsyncIterator<unknown> | undefined;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  /** @returns empty at the end of the input */
  async ask(question: string): Promise<string> {
    this.#terminal.writeError(question);
    this.#input ??= this.#terminal.input.bytes()[Symbol.asyncIterator]();
    return String((await this.#input.next()).value ?? "").trim();
  }

  async close(): Promise<void> {
    await this.#input?.return?.();
  }
}

/**
 * Lists the candidates, and asks for one. There is no default.
 * @param answers undefined without a terminal
 * @returns the start of a backup's id, which need not be a candidate's
 * @throws CommandError without an answer
 */
export async function askForBackup(
  terminal: Terminal,
  volume: string,
  { reason, candidates }: BackupChoice,
  answers: Answers | undefined,
): Promise<string> {
  const table = renderTable(
    [
      { title: "ID", value: ({ snapshot }) => snapshot!.id },
      { title: "TIME", value: ({ snapshot }) => utcText(timestampMs(snapshot!.time)) },
      { title: "SIZE", value: ({ snapshot }) => formatRoughSize(snapshot!.bytes), align: "right" },
      { title: "CONSISTENCY", value: ({ snapshot }) => consistencyText(snapshot!) },
      { title: "NOTE", value: ({ note }) => note },
    ],
    candidates,
  );
  terminal.writeError(`${visible(reason)}\n${table}"tsctl backup ls ${volume}" lists all backups\n`);
  if (!answers) throw new UsageError("nothing was changed; choose a backup with --backup ID or --at TIME");
  const answer = await answers.ask("ID of the backup to restore: ");
  if (answer === "") throw new CommandError("you chose no backup, so nothing was changed");
  // "1" or "2" is meant as a row, and could be the start of another row's ID.
  if (!/^[0-9a-f]{4,}$/.test(answer))
    throw new CommandError(
      "nothing was changed, because the answer is not the ID of a backup; run the command again, and type at least the first 4 characters of an ID from the list",
    );
  return answer;
}
