/** An application that adds numbered rows to its mounted files, and the rule that none of them is lost. */
import { appendFileSync, closeSync, existsSync, openSync, readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import type { ProjectContainer_Mount as Mount } from "../../../src/api/generated/tswarm/v1/compose_projects.js";
import { readIfExists } from "../../../src/host/missing-file.js";
import type { Trace } from "../trace.js";
import { type File, filesIn, type Path, pathOf } from "./story.js";

export interface Container {
  readonly name: string;
  /** What it has read as it started. */
  readonly read: ReadonlyMap<File, string>;
  /** A file that is mounted by itself stays the same file, whatever gets its name. So it has a descriptor here. */
  readonly writable: ReadonlyMap<File, string | number>;
  /** The files that `--follow FILE` has named while it ran. */
  readonly released: Set<File>;
}

interface Row {
  readonly file: File;
  readonly text: string;
  /** Whether a person has agreed that only the copy of a replaced file has it. */
  isReleased: boolean;
}

const COPIES = ".tswarm-replaced";

export class Application {
  readonly containers = new Map<string, Container>();
  /** Where the latest container has found each file. */
  readonly live = new Map<File, string>();
  readonly #rows: Row[] = [];
  /** The files that the running commands may replace. */
  readonly #named: File[][] = [];

  constructor(
    private readonly judge: Trace,
    private readonly flushed: File | "",
    /** Says why a host has no such path, although the simulated hosts share a file system. */
    private readonly isForeign: (host: string, source: string) => boolean,
  ) {}

  start(id: string, name: string, host: string, mounts: readonly Mount[]): void {
    this.judge.note(`  ${name} starts on ${host}`);
    const [read, writable] = [new Map<File, string>(), new Map<File, string | number>()];
    for (const { source, target, isWritable } of mounts) {
      const path = target.slice(1) as Path;
      if (this.isForeign(host, source)) this.judge.broken(1, `a task is away from its data: ${source} on ${host}`);
      for (const file of filesIn([path])) {
        const live = join(source, relative(path, file));
        this.live.set(file, live);
        if (file === path && statSync(live).isDirectory()) {
          this.judge.broken(1, `a file has become a folder: ${live}`);
          continue;
        }
        read.set(file, readIfExists(live) ?? "");
        if (isWritable) writable.set(file, file === pathOf(file) ? openSync(live, "a") : live);
      }
    }
    this.containers.set(id, { name, read, writable, released: new Set(this.#named.flat()) });
    this.check();
  }

  stop(id: string): void {
    const container = this.containers.get(id);
    if (!container) return;
    if (this.flushed) this.#write(container, this.flushed);
    this.judge.note(`  ${container.name} ends`);
    this.containers.delete(id);
    for (const file of container.writable.values()) if (typeof file === "number") closeSync(file);
  }

  write(file: File): void {
    for (const container of this.containers.values()) this.#write(container, file);
  }

  /** Runs a command that names files by `--follow`. */
  async whileReplacing<Result>(files: File[], command: Promise<Result>): Promise<Result> {
    for (const row of this.#rows) row.isReleased ||= files.includes(row.file);
    for (const { released } of this.containers.values()) for (const file of files) released.add(file);
    this.#named.push(files);
    return command.finally(() => this.#named.splice(this.#named.indexOf(files), 1));
  }

  check(): void {
    if (this.judge.violations.length > 0) return;
    for (const [file, path] of this.live) {
      const rows = this.#rows.filter((row) => row.file === file);
      const content = rows.length > 0 ? (readIfExists(path) ?? "") : "";
      const lost = rows.filter(
        ({ text, isReleased }) => !content.includes(text) && !(isReleased && copiesOf(path).includes(text)),
      );
      if (lost.length > 0)
        this.judge.broken(1, `a write is lost: ${path} lacks ${lost.map(({ text }) => text.trim()).join(", ")}`);
    }
  }

  #write({ name, writable, released }: Container, file: File): void {
    if (!writable.has(file)) return;
    const text = `row ${this.#rows.length + 1}\n`;
    appendFileSync(writable.get(file)!, text);
    this.#rows.push({ file, text, isReleased: released.has(file) });
    this.judge.note(`  ${name} adds ${text.trim()} to ${file}`);
  }
}

/** Each file is at the top of its volume or directory. */
function copiesOf(path: string): string {
  const folder = join(dirname(path), COPIES);
  const copies = existsSync(folder) ? readdirSync(folder).map((time) => join(folder, time, basename(path))) : [];
  return copies.flatMap((copy) => (existsSync(copy) ? readFileSync(copy, "utf8") : [])).join("");
}
