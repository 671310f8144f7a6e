import { indented } from "../render/paragraphs.js";
import { Redraw } from "../render/redraw.js";
import { displayWidth, visible } from "../render/table.js";
import type { Terminal } from "../terminal.js";

const GAP = "  ";

/** Shows what each host is doing, on standard error: one line for each on a screen, and elsewhere a line for each change. */
export class HostProgress {
  readonly #lines = new Map<string, string>();
  readonly #width: number;
  #redraw: Redraw;

  constructor(
    private readonly terminal: Terminal,
    private readonly hosts: readonly string[],
  ) {
    this.#width = Math.max(...hosts.map(displayWidth));
    this.#redraw = new Redraw(terminal);
  }

  show(host: string, text: string): void {
    const line = visible(`${host.padEnd(this.#width)}${GAP}${text}`);
    if (this.#lines.get(host) === line) return;
    this.#lines.set(host, line);
    // Lines that have left the screen cannot be drawn again.
    if (!this.terminal.isScreen || this.hosts.length >= this.terminal.rows()) this.terminal.writeError(`${line}\n`);
    else this.#redraw.draw(this.#screenLines());
  }

  /** Wraps long lines, unless they would then be more than the screen has. */
  #screenLines(): readonly string[] {
    const lines = this.hosts.flatMap((host) => this.#lines.get(host) ?? []);
    const start = this.#width + GAP.length;
    const wrapped = lines.flatMap((line) =>
      indented(line.slice(start), line.slice(0, start), this.terminal.columns() - 1),
    );
    return wrapped.length < this.terminal.rows() ? wrapped : lines;
  }

  /** Leaves the lines as they are, so that other text can follow. Later lines begin below that. */
  end(): void {
    this.#lines.clear();
    this.#redraw = new Redraw(this.terminal);
  }
}
