/** Adds up the progress of a pull from the answer to `POST /images/create`. This module does no I/O. */

interface PullMessage {
  readonly status?: string;
  readonly id?: string;
  readonly progressDetail?: { readonly current?: number; readonly total?: number };
  readonly error?: string;
}

const DOWNLOADED: ReadonlySet<string> = new Set([
  "Verifying Checksum",
  "Download complete",
  "Extracting",
  "Pull complete",
  "Already exists",
]);

export class PullProgress {
  /** Why the pull has failed, in the words of the registry or the engine. */
  error: string | undefined;
  #rest = "";
  readonly #layers = new Map<string, { current: number; total: number }>();

  /**
   * Parses the next progress messages.
   * @param text the next part of the answer, which may end within a line
   */
  add(text: string): void {
    const lines = (this.#rest + text).split("\n");
    this.#rest = lines.pop()!;
    for (const line of lines) if (line.trim() !== "") this.#read(JSON.parse(line) as PullMessage);
  }

  get doneBytes(): number {
    return this.#sum(({ current }) => current);
  }

  get totalBytes(): number {
    return this.#sum(({ total }) => total);
  }

  #read({ status, id, progressDetail, error }: PullMessage): void {
    if (error !== undefined) this.error = error;
    if (id === undefined) return;
    const { current = 0, total = 0 } = progressDetail ?? {};
    const layer = this.#layers.get(id) ?? { current: 0, total: 0 };
    if (status === "Downloading") this.#layers.set(id, { current, total: Math.max(total, layer.total) });
    else if (DOWNLOADED.has(status ?? "")) this.#layers.set(id, { ...layer, current: layer.total });
  }

  #sum(part: (layer: { current: number; total: number }) => number): number {
    return [...this.#layers.values()].reduce((sum, layer) => sum + part(layer), 0);
  }
}
