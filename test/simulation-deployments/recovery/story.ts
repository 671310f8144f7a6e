/** The story of a seed: what runs at the backup, what happens afterwards, and how the cluster is recovered. */
import { SeededRandom } from "../../simulation/random.js";

export const MANAGER = "host1";
export const WORKERS = ["host2", "host3", "host4"] as const;
export type WorkerName = (typeof WORKERS)[number];

/** `shop` and `wiki` are stacks, `blog` is a project of `tsctl up`, and `solo` is a service by itself. */
export const NAMES = ["shop", "wiki", "blog", "solo"] as const;
export type Name = (typeof NAMES)[number];

/** What the user's files say of an application. */
export interface Settings {
  /** That of the web service; see {@link BROKEN}. */
  readonly version: number;
  /** The version of the database, which a stack has in a service of its own. */
  readonly dbVersion: number;
  readonly replicas: number;
  readonly port: "none" | "ingress" | "host";
  readonly isPortLocal: boolean;
  /** The number of the only client that the port admits; 0 for all. */
  readonly portClient: number;
  readonly hasRoute: boolean;
  readonly routeClient: number;
  /** The number of the route's password; 0 for none. */
  readonly password: number;
  /** It stays the same throughout a story. A folder is a pinned directory of the host. */
  readonly data: "none" | "volume" | "folder";
  readonly isBackedUp: boolean;
}

export type Step =
  | { readonly kind: "deploy"; readonly name: Name; readonly set: Partial<Settings> }
  | { readonly kind: "move"; readonly name: Name; readonly to: WorkerName }
  | { readonly kind: "restart" | "remove"; readonly name: Name }
  /** The state is copied so long after the next step has begun. Without this step, it is copied before the first. */
  | { readonly kind: "back up"; readonly afterMs: number };

export interface Recovery {
  /** Whether a manager that was behind forces a new cluster. Unlike a restored one, its host has survived. */
  readonly isForced?: boolean;
  /** How long after the manager each worker returns; by default at once. */
  readonly lateMs?: Partial<Record<WorkerName, number>>;
  /** Whether the user follows `why` before the late workers are back. */
  readonly isImpatient?: boolean;
  /** What the user releases, where `why` asks for a deployment. */
  readonly released?: readonly Name[];
  /** Whether the first deployment of each application after the recovery has a version that does not start. */
  readonly stumbles?: boolean;
  /** Whether the recovered manager restarts before the user looks. */
  readonly restarts?: boolean;
}

export interface RecoveryStory {
  readonly seed: number;
  /** The applications that run before the first step, and the way of the recovery. */
  readonly first: Partial<Record<Name, Partial<Settings>>> & Recovery;
  readonly actions: readonly Step[];
}

export const PLAIN: Settings = {
  ...{ version: 0, dbVersion: 0, replicas: 1 },
  ...{ port: "none", isPortLocal: false, portClient: 0 },
  ...{ hasRoute: false, routeClient: 0, password: 0 },
  ...{ data: "none", isBackedUp: false },
};

/** Clients and passwords are numbered from 1 to this. */
export const VISITORS = 3;
/** The tasks of this version do not start. */
export const BROKEN = 99;
const MOST_STEPS = 7;

export function recoveryStoryOf(seed: number): RecoveryStory {
  const random = new SeededRandom(seed, "recovery");
  const names = NAMES.filter(() => random.chance(0.5));
  if (names.length === 0) names.push(random.pick(NAMES));
  const first = Object.fromEntries(names.map((name) => [name, firstSettings(name, random)]));
  const actions: Step[] = [];
  for (let left = 1 + random.int(MOST_STEPS); left > 0; left--) {
    const name = random.pick(random.chance(0.8) ? names : NAMES);
    const isNew = !names.includes(name);
    if (isNew) names.push(name);
    actions.push(isNew ? { kind: "deploy", name, set: firstSettings(name, random) } : stepOf(name, left, random));
  }
  if (random.chance(0.4))
    actions.splice(random.int(actions.length), 0, { kind: "back up", afterMs: random.int(random.pick([500, 8000])) });
  const late = WORKERS.filter(() => random.chance(0.25));
  const recovery: Recovery = {
    isForced: random.chance(0.25),
    lateMs: Object.fromEntries(late.map((host) => [host, random.pick([8000, 40_000, 200_000])])),
    isImpatient: random.chance(0.3),
    released: names.filter(() => random.chance(0.15)),
    restarts: random.chance(0.2),
    stumbles: random.chance(0.15),
  };
  return { seed, first: { ...first, ...recovery }, actions };
}

function firstSettings(name: Name, random: SeededRandom): Partial<Settings> {
  const data = random.pick(["none", "volume", "volume", name === "blog" ? "volume" : "folder"] as const);
  return {
    data,
    isBackedUp: data !== "none" && random.chance(0.25),
    replicas: 1 + random.int(2),
    port: random.pick(["none", "ingress", "ingress", "host"] as const),
    hasRoute: random.chance(0.6),
    ...(random.chance(0.3) && { portClient: 1, password: 1 }),
  };
}

function stepOf(name: Name, number: number, random: SeededRandom): Step {
  const visitor = random.int(VISITORS + 1);
  const deploy = (set: Partial<Settings>): Step => ({ kind: "deploy", name, set });
  return random.weighted<Step>([
    [3, deploy({ version: number })],
    [1, deploy({ dbVersion: number })],
    [2, deploy({ port: random.pick(["none", "none", "ingress", "host"] as const) })],
    [name === "solo" ? 0 : 1, deploy({ isPortLocal: random.chance(0.8) })],
    [3, deploy({ portClient: visitor })],
    [2, deploy({ hasRoute: random.chance(0.4) })],
    [2, deploy({ routeClient: visitor })],
    [3, deploy({ password: visitor })],
    [7, { kind: "move", name, to: random.pick(WORKERS) }],
    [1, { kind: "restart", name }],
    [0.5, { kind: "remove", name }],
  ]);
}
