/** Records the arguments and environments of all processes that descend from the test. */
import { readdirSync } from "node:fs";
import { contentsOf } from "./secrets-search.js";

const PERIOD_MS = 50;

export class ProcessWatch {
  /** The distinct contents that were seen, keyed by their origin, such as "cmdline node …". */
  readonly seen = new Map<string, Buffer>();
  /** Whether each existing process descends from this one, by pid. */
  #isOurs = new Map<number, boolean>();
  readonly #timer = setInterval(() => this.look(), PERIOD_MS);

  /** Programs that were seen. */
  get programs(): ReadonlySet<string> {
    return new Set(
      [...this.seen]
        .filter(([what]) => what.startsWith("cmdline"))
        .flatMap(([, text]) => text.toString().split("\0"))
        .filter((word) => /\.(js|mjs)$/.test(word)),
    );
  }

  look(): void {
    for (const pid of this.#descendants()) {
      for (const file of ["cmdline", "environ"] as const) {
        const text = contentsOf(`/proc/${pid}/${file}`);
        if (text.length > 0) this.seen.set(`${file} ${text.toString("latin1")}`, text);
      }
    }
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Returns the descendants of this process, including reparented ones: a process's parent is looked up only when it is first seen. */
  #descendants(): readonly number[] {
    const pids = readdirSync("/proc")
      .filter((entry) => /^\d+$/.test(entry))
      .map(Number);
    const before = this.#isOurs;
    this.#isOurs = new Map([[process.pid, true]]);
    const isOurs = (pid: number): boolean => {
      let answer = this.#isOurs.get(pid) ?? before.get(pid);
      if (answer === undefined) {
        const parent = parentOf(pid);
        answer = parent !== undefined && parent > 1 && isOurs(parent);
      }
      this.#isOurs.set(pid, answer);
      return answer;
    };
    return pids.filter((pid) => isOurs(pid) && pid !== process.pid);
  }
}

function parentOf(pid: number): number | undefined {
  const stat = contentsOf(`/proc/${pid}/stat`).toString();
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return fields[1] === undefined ? undefined : Number(fields[1]);
}
