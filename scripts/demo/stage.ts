/** Prints the demo's output with the elapsed time, wrapped to the width of the terminal, or to 80 columns. */
const MIN_WIDTH = 80;
const MAX_WIDTH = 120;

export class Stage {
  readonly #out: NodeJS.WritableStream & { readonly columns?: number };
  readonly #started = performance.now();
  readonly #failures: string[] = [];
  #titles = 0;

  constructor(out: NodeJS.WritableStream) {
    this.#out = out;
  }

  title(text: string): void {
    this.#titles++;
    const before = `── ${this.#titles}. ${text} `;
    const after = ` ${this.#seconds()} s`;
    this.say(`\n${before}${"─".repeat(Math.max(2, this.#width - before.length - after.length))}${after}`);
  }

  say(text: string): void {
    this.#out.write(`${text}\n`);
  }

  /** Prints an explanation, which is wrapped. */
  tell(text: string): void {
    this.say(wrap("  ", text.split(" "), "", this.#width));
  }

  /** Prints a command and its output. @param host the host on which the command ran; "" to leave it out */
  command(host: string, words: readonly string[], output: string): void {
    const typed = flagsWithValues(words.map(withoutTokens).map(quote));
    this.say(wrap(`${host}${host === "" ? "$" : "#"} `, typed, " \\", this.#width));
    if (output.trim() !== "") this.output(output);
  }

  /** Prints the output of a command. Long sentences are wrapped, and the rows of tables stay as they are. */
  output(text: string): void {
    for (const line of withoutTokens(text).trimEnd().split("\n")) {
      const words = line.trimStart();
      const indent = " ".repeat(line.length - words.length);
      this.say(words.includes("  ") ? line : wrap(indent, words.split(" "), "", this.#width));
    }
  }

  /** Reports whether a check has passed. */
  check(text: string, kept: boolean): void {
    this.say(wrap(`  ${kept ? "✓" : "✗"} `, text.split(" "), "", this.#width));
    if (!kept) this.#failures.push(text);
  }

  /** Prints the summary, and sets the exit status. */
  summary(): void {
    if (this.#failures.length === 0) {
      this.say(`\nEverything held, in ${this.#seconds()} s.`);
      return;
    }
    this.say(`\nNot kept, in ${this.#seconds()} s:`);
    for (const failure of this.#failures) this.say(wrap("  ✗ ", failure.split(" "), "", this.#width));
    process.exitCode = 1;
  }

  get #width(): number {
    return Math.min(MAX_WIDTH, Math.max(MIN_WIDTH, this.#out.columns ?? MIN_WIDTH));
  }

  #seconds(): string {
    return ((performance.now() - this.#started) / 1000).toFixed(1);
  }
}

/** Wraps words into lines. The first begins with `start`, the others are indented as far, and all but the last end with `more`. */
export function wrap(start: string, words: readonly string[], more: string, width: number): string {
  const lines: string[] = [];
  let line = start;
  let isEmpty = true;
  for (const word of words) {
    if (!isEmpty && line.length + 1 + word.length + more.length > width) {
      lines.push(`${line}${more}`);
      line = " ".repeat(start.length);
      isEmpty = true;
    }
    line += isEmpty ? word : ` ${word}`;
    isEmpty = false;
  }
  return [...lines, line].join("\n");
}

/** A flag is kept on one line with its value. */
function flagsWithValues(words: readonly string[]): readonly string[] {
  const groups: string[] = [];
  for (const word of words) {
    const last = groups.at(-1);
    if (last !== undefined && /^--?\w[\w-]*$/.test(last) && !word.startsWith("-"))
      groups[groups.length - 1] = `${last} ${word}`;
    else groups.push(word);
  }
  return groups;
}

/** Join tokens are longer than a line, so a placeholder stands for them. */
function withoutTokens(text: string): string {
  return text.replace(/SWMTKN-1-[\w-]+/g, "TOKEN");
}

function quote(text: string): string {
  return /^[\w./:=@,+-]+$/.test(text) ? text : `'${text}'`;
}
