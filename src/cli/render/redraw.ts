import type { Terminal } from "../terminal.js";
import { cutTo } from "./table.js";

/** Redraws lines at the bottom of a screen whenever they change. */
export class Redraw {
  #drawn: readonly string[] = [];

  /** Starts with nothing drawn. @param write writes to the screen; by default through standard error */
  constructor(
    private readonly terminal: Terminal,
    private readonly write: (text: string) => void = (text) => terminal.writeError(text),
  ) {}

  /** Draws the lines. Long ones are cut, since wrapped lines cannot be overwritten. */
  draw(lines: readonly string[]): void {
    const cut = lines.map((line) => cutTo(line, this.terminal.columns() - 1));
    if (cut.join("\n") === this.#drawn.join("\n")) return;
    const up = this.#drawn.length > 0 ? `\x1b[${this.#drawn.length}A` : "";
    const left = Math.max(0, this.#drawn.length - cut.length);
    const clear = left > 0 ? `${"\x1b[2K\n".repeat(left)}\x1b[${left}A` : "";
    this.write(`${up}${cut.map((line) => `\x1b[2K${line}\n`).join("")}${clear}`);
    this.#drawn = cut;
  }
}
