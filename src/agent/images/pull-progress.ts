/** Follows the progress of a pull in the answer to `POST /images/create`. This module does no I/O. */

interface PullMessage {
  readonly status?: string;
  readonly id?: string;
  readonly progressDetail?: { readonly current?: number; readonly total?: number };
  readonly error?: string;
  readonly errorDetail?: { readonly message?: string };
}

/** What a pull waits for. */
export type PullPhase =
  /** The registry has not sent the manifest yet. */
  | "asking"
  | "downloading"
  /** The engine downloads only a few layers at once, and is busy with those of other images. */
  | "queued"
  /** All layers have arrived. Some engines report nothing while they unpack them. */
  | "unpacking";

interface Layer {
  readonly phase: Exclude<PullPhase, "asking"> | "done";
  readonly doneBytes: number;
  readonly totalBytes: number;
  /** The last status and its count, of bytes or of seconds. */
  readonly report: string;
}

/** The statuses of layers. Others, such as the countdown of "Retrying in 5 seconds", say nothing about progress. */
const PHASES: ReadonlyMap<string, Layer["phase"]> = new Map([
  ["Pulling fs layer", "downloading"],
  ["Waiting", "queued"],
  ["Downloading", "downloading"],
  ["Verifying Checksum", "unpacking"],
  ["Download complete", "unpacking"],
  ["Extracting", "unpacking"],
  ["Pull complete", "done"],
  ["Already exists", "done"],
]);

export class PullProgress {
  /** Why the pull has failed, in the words of the registry or the engine. */
  error: string | undefined;
  #rest = "";
  #hasManifest = false;
  readonly #layers = new Map<string, Layer>();

  /**
   * Parses the next progress messages.
   * @param text the next part of the answer, which may end within a line
   * @returns whether the pull has advanced. With the containerd image store, an engine repeats the same numbers for as long as a download is dead.
   */
  add(text: string): boolean {
    const lines = (this.#rest + text).split("\n");
    this.#rest = lines.pop()!;
    const messages = lines.filter((line) => line.trim() !== "").map((line) => JSON.parse(line) as PullMessage);
    return messages.map((message) => this.#read(message)).includes(true);
  }

  get phase(): PullPhase {
    if (!this.#hasManifest) return "asking";
    const phases = new Set([...this.#layers.values()].map(({ phase }) => phase));
    // Without layers in any of these phases, the image's configuration is missing.
    return (["downloading", "queued", "unpacking"] as const).find((phase) => phases.has(phase)) ?? "downloading";
  }

  get doneBytes(): number {
    return this.#sum(({ doneBytes }) => doneBytes);
  }

  get totalBytes(): number {
    return this.#sum(({ totalBytes }) => totalBytes);
  }

  #read({ status = "", id, progressDetail, error, errorDetail }: PullMessage): boolean {
    this.error ??= error ?? errorDetail?.message;
    const isFirst = !this.#hasManifest;
    this.#hasManifest = true;
    const phase = PHASES.get(status);
    if (id === undefined || phase === undefined) return isFirst;
    const { current = 0, total = 0 } = progressDetail ?? {};
    const before = this.#layers.get(id);
    const totalBytes = Math.max(before?.totalBytes ?? 0, status === "Downloading" ? total : 0);
    const doneBytes = phase === "unpacking" || phase === "done" ? totalBytes : current;
    const report = `${status} ${current}`;
    this.#layers.set(id, { phase, doneBytes, totalBytes, report });
    return report !== before?.report;
  }

  #sum(part: (layer: Layer) => number): number {
    return [...this.#layers.values()].reduce((sum, layer) => sum + part(layer), 0);
  }
}
