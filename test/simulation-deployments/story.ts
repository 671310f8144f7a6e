/** Generates what people do to a stack. Every step makes sense without the others, so that a story can be shrunk. */
import { SeededRandom } from "../simulation/random.js";
import type { Application, Client, Role } from "./application.js";

export const HOSTS: readonly string[] = ["host1", "host2", "host3"];
export const STEPS = 30;

type Operation =
  | { readonly kind: "edit"; readonly set: Partial<Application> }
  | { readonly kind: "deploy"; readonly client: Client; readonly flags: readonly string[] }
  | { readonly kind: "stack rollback" | "backup" | "prune" }
  | { readonly kind: "scale"; readonly role: Role; readonly replicas: number }
  | { readonly kind: "service update"; readonly role: Role; readonly version: string }
  | { readonly kind: "service rollback" | "service rm"; readonly role: Role }
  | { readonly kind: "drain"; readonly host: string; readonly forMs: number }
  | { readonly kind: "change leader"; readonly afterWrites: number };

export type Step = Operation & {
  /** When the next step begins. Without it, the stack comes to rest first. An edit takes no time. */
  readonly nextMs?: number;
  /** When the client is killed. */
  readonly lostMs?: number;
};

export interface Story {
  /** Decides how long calls and tasks take. */
  readonly seed: number;
  /** The first file, as far as it is not plain. tsctl deploys it before the steps. */
  readonly first: Partial<Application>;
  readonly actions: readonly Step[];
}

export function storyOf(seed: number): Story {
  const random = new SeededRandom(seed, "story");
  const first: Partial<Application> = {
    adminName: random.pick(["admin", "admin", ""]),
    dbName: random.pick(["db", "db", ""]),
    sidecarName: random.pick(["sidecar", "", "", ""]),
    replicas: random.pick([1, 2]),
    port: random.pick(["none", "ingress", "host"]),
    password: random.pick(["p0", "p0", ""]),
    migration: random.pick(["none", "service", "pre-start"]),
    order: random.pick(["start-first", "start-first", "stop-first"]),
    onFailure: random.pick(["rollback", "rollback", "pause"]),
  };
  const actions = Array.from({ length: STEPS }, (_, at): Step => {
    if (random.chance(0.4)) return { kind: "edit", set: edit(random, at + 1) };
    const step = operation(random, at + 1);
    const delayMs = (): number => random.int(random.pick([100, 2000, 10_000]));
    const canBeLost = step.kind === "deploy" || step.kind === "stack rollback";
    return {
      ...step,
      ...(random.chance(0.6) && { nextMs: delayMs() }),
      ...(canBeLost && random.chance(0.15) && { lostMs: delayMs() }),
    };
  });
  return { seed, first, actions: [...actions, ...(random.chance(0.4) ? erringRelease(random) : [])] };
}

/** By chance alone, few stories would have an undisturbed deployment that breaks a working route. */
function erringRelease(random: SeededRandom): readonly Step[] {
  const deploy = (...flags: readonly string[]): Step => ({ kind: "deploy", client: "tsctl", flags });
  const [good, bad] = [`v${STEPS + 1}`, `v${STEPS + 2}-erring`];
  return [
    { kind: "edit", set: { web: good, admin: good, db: good, vpn: good, sidecar: good } },
    deploy("--prune"),
    { kind: "edit", set: { [random.pick(["web", "admin", "db"])]: bad } },
    ...(random.chance(0.3) ? [{ kind: "edit", set: edit(random, STEPS + 3) } as const] : []),
    deploy("--prune", ...random.pick([[], UNDO])),
  ];
}

/** The programs on a real cluster cannot answer 500, so these versions become good ones. Its leader takes every deployment of tsctl. */
export function forRealCluster(story: Story): Story {
  return JSON.parse(JSON.stringify(story).replaceAll("-erring", "").replaceAll("self-deploying", "tsctl"));
}

function version(random: SeededRandom, number: number): string {
  return `v${number}${random.pick(["", "", "", "", "", "-broken", "-broken", "-crashing", "-erring", "-erring"])}`;
}

function edit(random: SeededRandom, number: number): Partial<Application> {
  const good = `v${number}`;
  return random.weighted<Partial<Application>>([
    [6, { web: version(random, number) }],
    [1, { web: `${good}-unmigratable` }],
    [4, { [random.pick(["admin", "admin", "db", "db", "vpn", "sidecar"])]: version(random, number) }],
    [3, { web: good, admin: good, db: good, vpn: good, sidecar: good }],
    [1, { web: "v0", admin: "v0", db: "v0" }],
    [1, { webName: random.pick(["web", "site"]) }],
    [2, { adminName: random.pick(["admin", "panel", ""]) }],
    [2, { dbName: random.pick(["db", "postgres", ""]) }],
    [1, { sidecarName: random.pick(["sidecar", "fetcher", ""]) }],
    [0.5, { isTunnelled: random.chance(0.5) }],
    [1, { replicas: 1 + random.int(3) }],
    [1, { volume: random.pick(["data", "other"]) }],
    [2, { port: random.pick(["none", "ingress", "host"]), isPortLocal: random.chance(0.6) }],
    [2, { password: random.chance(0.75) ? `p${number}` : "" }],
    [0.5, { config: `c${number}` }],
    [1, { migration: random.pick(["none", "service", "pre-start"]) }],
    [1, { hasBudget: random.chance(0.7) }],
  ]);
}

function operation(random: SeededRandom, number: number): Operation {
  const client = random.pick<Client>(["tsctl", "tsctl", "docker", "self-deploying"]);
  const flags = [
    ...(random.chance(0.75) ? ["--prune"] : []),
    ...(client === "docker" ? ["--detach"] : random.pick([[], [], ["--detach"], UNDO, UNDO])),
  ];
  const role = random.pick<Role>(["web", "web", "admin", "db"]);
  return random.weighted<Operation>([
    [16, { kind: "deploy", client, flags }],
    [3, { kind: "stack rollback" }],
    [2, { kind: "scale", role, replicas: 1 + random.int(3) }],
    [1, { kind: "service update", role, version: version(random, number) }],
    [1, { kind: "service rollback", role }],
    [0.5, { kind: "service rm", role: random.pick(["admin", "db"]) }],
    [2, { kind: "backup" }],
    [1, { kind: "prune" }],
    [1.5, { kind: "drain", host: random.pick(HOSTS), forMs: random.int(15_000) }],
    [2, { kind: "change leader", afterWrites: random.int(12) }],
  ]);
}

const UNDO: readonly string[] = ["--rollback-on-failure"];
