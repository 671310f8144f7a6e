/** Runs the programs of a test on the fake hosts, and remembers what they have done. */
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { parseImage } from "../../../src/model/images/image-reference.js";
import { containerOf } from "../../../src/model/workload.js";
import { variableOf } from "../application.js";
import type { Exit, Programs, Request } from "../programs.js";
import type { Observer, Process } from "../site.js";
import type { Trace } from "../trace.js";
import { GOOD, type Program } from "./programs.js";

export interface Life {
  /** Such as "web v2", or "step of web v2". */
  readonly name: string;
  readonly process: Process;
  readonly startedMs: number;
  endedMs?: number;
  wasStopped?: boolean;
  /** The route checks that it has answered. */
  readonly checks: { readonly atMs: number; readonly status: number }[];
}

/** These services listen on no port. */
const SILENT: readonly string[] = ["worker", "report"];
/** This one is a job. */
const JOB = "report";

export class Processes implements Programs, Observer {
  /** By version. Others are good. */
  readonly programs = new Map<string, Program>();
  /** The versions of the built images, by their digests. */
  readonly builds = new Map<string, string>();
  readonly lives = new Map<Process, Life>();
  readonly #running = new Set<Process>();

  constructor(private readonly trace: Trace) {}

  /** Lists the versions that each service runs, such as { web: "v1, v2" }. */
  versions(): Readonly<Record<string, string>> {
    const lasting = [...this.#running].filter(({ role, service }) => role !== "migration" && service !== JOB);
    const versionsOf = (name: string) => lasting.flatMap(({ service, version }) => (service === name ? version : []));
    return Object.fromEntries(
      lasting.map(({ service }) => [service, [...new Set(versionsOf(service))].sort().join(", ")]),
    );
  }

  versionOf({ spec }: Task): string {
    const { digest = "", tag } = parseImage(containerOf(spec)!.image)!;
    return variableOf(spec, "VERSION") || (this.builds.get(digest) ?? tag!);
  }

  listens(process: Process): boolean {
    const { bootMs = 0 } = this.#programOf(process);
    return process.role !== "migration" && !SILENT.includes(process.service) && this.#ageOf(process) >= bootMs;
  }

  portOf(process: Process): number | undefined {
    return this.#programOf(process).port?.(this.#ageOf(process));
  }

  answer(process: Process, request: Request): number | undefined {
    if (!this.listens(process)) return undefined;
    const { checks } = this.lives.get(process)!;
    const situation = { ...request, ageMs: this.#ageOf(process), checks: checks.length, ask: this.#ask };
    const status = this.#programOf(process).answer?.(situation) ?? 200;
    if (request.isCheck) checks.push({ atMs: Date.now(), status });
    return status;
  }

  exitOf(process: Process): Exit | undefined {
    const { step, crash } = this.#programOf(process);
    if (process.role === "migration") return step ?? { isFailure: false };
    if (process.service === JOB) return { isFailure: false };
    const afterMs = crash?.({ ask: this.#ask });
    return afterMs === undefined ? undefined : { afterMs, isFailure: true };
  }

  started(process: Process): void {
    const name = `${process.role === "migration" ? "step of " : ""}${process.service} ${process.version}`;
    this.lives.set(process, { name, process, startedMs: Date.now(), checks: [] });
    this.#running.add(process);
    this.trace.note(`  ${name} starts`);
  }

  ended(process: Process, wasStopped: boolean): void {
    const { name } = Object.assign(this.lives.get(process)!, { endedMs: Date.now(), wasStopped });
    this.#running.delete(process);
    this.trace.note(`  ${name} ${wasStopped ? "is stopped" : "exits"}`);
  }

  volumeRemoved(): void {}

  tried(): void {}

  readonly #ask = (name: string): number | undefined => {
    const statuses = [...this.#running].flatMap((one) =>
      one.service === name ? (this.answer(one, { path: "/", isCheck: false }) ?? []) : [],
    );
    return statuses.length > 0 ? Math.max(...statuses) : undefined;
  };

  #programOf({ version }: Process): Program {
    return this.programs.get(version) ?? GOOD;
  }

  #ageOf(process: Process): number {
    return Date.now() - this.lives.get(process)!.startedMs;
  }
}
