/** Generates what people and an application do to a project of `tsctl up`. Every step makes sense without the others. */
import { SeededRandom } from "../../simulation/random.js";

export type Machine = "node" | "laptop";
export type File = keyof typeof FILES;
export type Path = (typeof PATHS)[number];

/** The files with their first content. The checkouts begin without "data/new". */
export const FILES = {
  "db.json": "users\n",
  "app.sqlite": "SQLite format 3\0\n",
  "acme.json": "",
  "data/settings": "settings\n",
  "data/rows": "rows\n",
  "data/new": undefined,
} as const;
export const PATHS = ["db.json", "app.sqlite", "acme.json", "data"] as const;

export interface Project {
  /** Where the first `up` is typed. */
  readonly machine: Machine;
  /** Whether docker compose runs the project on the node until then. */
  readonly isTakenOver: boolean;
  /** What the first `up` says about all untracked content. */
  readonly decision: "" | "--follow" | "--copy-once" | "--start-empty";
  /** What the service "web" mounts. */
  readonly mounts: readonly Path[];
  readonly hasGit: boolean;
  readonly tracked: readonly File[];
  /** Whether a second service writes to "data". */
  readonly hasWorker: boolean;
  /** The file that the application writes as it stops. */
  readonly flushed: File | "";
  readonly order: "start-first" | "stop-first";
  readonly onFailure: "rollback" | "pause";
}

export const PLAIN: Project = {
  machine: "node",
  isTakenOver: false,
  decision: "",
  mounts: ["db.json"],
  hasGit: false,
  tracked: [],
  hasWorker: false,
  flushed: "",
  order: "stop-first",
  onFailure: "pause",
};

/** These take no time. "fetch" copies the live file into a checkout, and "revert" gives it its first content. */
export type Change =
  | { readonly kind: "write" | "track" | "untrack"; readonly file: File }
  | { readonly kind: "edit" | "fetch" | "revert" | "remove"; readonly machine: Machine; readonly file: File }
  | { readonly kind: "version"; readonly version: string }
  | { readonly kind: "mount"; readonly path: Path; readonly mode: "rw" | "ro" | "none" };

export interface Up {
  readonly kind: "up";
  readonly machine: Machine;
  readonly flags?: readonly string[];
  /** After a refusal that offers flags, the person tries again with this one, or else with another. */
  readonly prefers?: "--follow" | "--keep" | "--start-empty";
}

export type Operation = (
  | Up
  | { readonly kind: "stack rollback" | "service rollback" | "restart" | "down" | "prune" }
  | { readonly kind: "change leader"; readonly afterWrites: number }
) & {
  /** When the next step begins. Without it, the stack comes to rest first. */
  readonly nextMs?: number;
  /** When the client is killed. */
  readonly lostMs?: number;
  /** Before which of its calls that may change something the client is killed. */
  readonly lostAtStep?: number;
};

export type Step = Change | Operation;

export interface ProjectStory {
  /** Decides how long calls and tasks take. */
  readonly seed: number;
  /** The project, as far as it is not plain. It is deployed before the steps. */
  readonly first: Partial<Project>;
  readonly actions: readonly Step[];
}

const STEPS = 20;
const MACHINES: readonly Machine[] = ["node", "laptop"];

export function filesIn(paths: readonly Path[]): File[] {
  return (Object.keys(FILES) as File[]).filter((file) => paths.includes(pathOf(file)));
}

/** Returns the mounted path that has a file. */
export function pathOf(file: File): Path {
  return file.split("/")[0] as Path;
}

export function projectStoryOf(seed: number): ProjectStory {
  const random = new SeededRandom(seed, "project");
  // With few files, the steps meet at the same ones.
  const mounts = [...new Set([random.pick([...PATHS, "data" as const]), random.pick(PATHS)])];
  const files = filesIn(mounts);
  const isTakenOver = random.chance(0.2);
  const first: Partial<Project> = {
    machine: random.pick(MACHINES),
    isTakenOver,
    decision: isTakenOver ? "" : random.pick(["", "", "", "--follow", "--copy-once", "--start-empty"]),
    mounts,
    hasGit: random.chance(0.7),
    tracked: files.filter(() => random.chance(0.55)),
    hasWorker: mounts.includes("data") && random.chance(0.3),
    flushed: random.chance(0.2) ? random.pick(files) : "",
    order: random.pick(["stop-first", "stop-first", "start-first"]),
    onFailure: random.pick(["pause", "rollback"]),
  };
  const actions = Array.from({ length: STEPS }, (_, at): Step => {
    if (random.chance(0.62)) return change(random, mounts, at + 1);
    const step = operation(random, files);
    const delayMs = (): number => random.int(random.pick([200, 2000, 6000]));
    return {
      ...step,
      ...(random.chance(0.3) && { nextMs: delayMs() }),
      ...(step.kind === "up" && random.chance(0.1) && { lostMs: delayMs() }),
    };
  });
  return { seed, first, actions };
}

function change(random: SeededRandom, mounts: readonly Path[], number: number): Change {
  const [file, machine] = [random.pick(filesIn(mounts)), random.pick(MACHINES)];
  return random.weighted<Change>([
    [10, { kind: "write", file }],
    [6, { kind: "edit", machine, file }],
    [4, { kind: "fetch", machine, file }],
    [1.5, { kind: "revert", machine, file }],
    [1, { kind: "remove", machine, file }],
    [1, { kind: random.pick(["track", "untrack"]), file }],
    [4, { kind: "version", version: `v${number}${random.pick(["", "", "", "-broken", "-crashing"])}` }],
    [0.7, { kind: "mount", path: pathOf(file), mode: random.pick(["rw", "ro", "none"]) }],
  ]);
}

function operation(random: SeededRandom, files: readonly File[]): Operation {
  const file = random.pick(files);
  const flags = [
    ...random.pick([[], [], ["--rollback-on-failure"], ["--rollback-on-failure"], ["--strict"], ["--no-wait"]]),
    ...random.weighted<readonly string[]>([
      [12, []],
      [2, ["--follow", `./${file}`]],
      [1, ["--follow", "."]],
      [0.5, [random.pick(["--keep", "--copy-once", "--start-empty"]), `./${pathOf(file)}`]],
    ]),
  ];
  const prefers = random.pick([undefined, undefined, "--follow", "--follow", "--keep", "--start-empty"] as const);
  return random.weighted<Operation>([
    [14, { kind: "up", machine: random.pick(MACHINES), flags, ...(prefers && { prefers }) }],
    [3, { kind: "stack rollback" }],
    [2, { kind: "service rollback" }],
    [1, { kind: "restart" }],
    [1.5, { kind: "down" }],
    [2, { kind: "prune" }],
    [1.5, { kind: "change leader", afterWrites: random.int(8) }],
  ]);
}
