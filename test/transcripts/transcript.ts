/**
 * Reads and writes the transcripts in `failures`. A transcript has these parts, each after a line of its own:
 *
 *   --- NAME     a file with this content is written in the project's folder
 *   % COMMAND    a command that prepares the failure; it must succeed, and its output is not compared
 *   $ COMMAND    a command, followed by what the terminal shows, and by its exit status in brackets
 */

export interface Step {
  readonly kind: "file" | "given" | "shown";
  /** The name of the file, or the command. */
  readonly subject: string;
  readonly lines: readonly string[];
}

const MARKS: Readonly<Record<Step["kind"], string>> = { file: "--- ", given: "% ", shown: "$ " };

export function readTranscript(text: string): readonly Step[] {
  return text.split(/^(?=--- |% |\$ )/m).map((part) => {
    const [first = "", ...lines] = part.trimEnd().split("\n");
    const kind = (Object.keys(MARKS) as Step["kind"][]).find((one) => first.startsWith(MARKS[one]));
    if (!kind) throw new Error(`a transcript begins with "${first}"`);
    return { kind, subject: first.slice(MARKS[kind].length), lines };
  });
}

export function transcriptText(steps: readonly Step[]): string {
  return steps.map(({ kind, subject, lines }) => `${[MARKS[kind] + subject, ...lines].join("\n")}\n`).join("");
}
