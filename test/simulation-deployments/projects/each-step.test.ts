/** Kills tsctl or the leader at each step of an `up`, and lets a second checkout deploy at each step of the first. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { containerOf } from "../../../src/model/workload.js";
import { listVariables } from "../../../src/operations/project-variables.js";
import { variableOf } from "../application.js";
import { playsWell } from "../breaks-no-rule.js";
import { scenario } from "../releases/shop.js";
import { untilAtRest } from "../rest.js";
import { isStep, type SimulatedSite } from "../simulated-site.js";
import { simulateProject } from "./player.js";
import type { ProjectStory, Step } from "./story.js";

type Values = Readonly<Record<string, string>>;
type Client = "tsctl" | "self-deploying";

interface Typing {
  readonly client?: Client;
  /** Runs before each call of the command, which waits for it. */
  readonly beforeCall?: (path: string, kill: () => void) => Promise<void> | void;
}

const UP = ["up", "--resolve-image", "never", "--verify", "1s"];
const SUBMIT = "/tswarm.v1.Deployments/Submit";
const FOLLOW = "/tswarm.v1.Deployments/Follow";
/** No command of these tests has more steps, which shows that a loop has tried them all. */
const MAX_STEPS = 100;

/** A folder with a service that has an anonymous volume and a password. */
class Checkout {
  readonly #folder: string;

  constructor(
    private readonly site: SimulatedSite,
    name: string,
  ) {
    this.#folder = join(site.directory, name, "shop");
    mkdirSync(this.#folder, { recursive: true });
  }

  write(version: string, dotenv: Values = {}): this {
    const environment = { SERVICE: "web", VERSION: version, PASSWORD: "$PASSWORD" };
    const web = { image: "app:1", environment, volumes: ["/data"] };
    writeFileSync(join(this.#folder, "compose.yaml"), JSON.stringify({ services: { web } }));
    const lines = Object.entries(dotenv).map(([name, value]) => `${name}=${value}\n`);
    writeFileSync(join(this.#folder, ".env"), lines.join(""));
    return this;
  }

  async run(words: readonly string[], { client = "tsctl", beforeCall }: Typing = {}) {
    const file = ["--file", join(this.#folder, "compose.yaml")];
    const command = this.site.run(client, words[0] === "up" ? [...words, ...file] : words, {
      beforeCall: (path) => beforeCall?.(path, command.kill),
    });
    return { status: await command.status, output: command.output() };
  }

  async succeed(t: ExecutionContext, words: readonly string[], typing?: Typing): Promise<void> {
    const { status, output } = await this.run(words, typing);
    t.is(status, 0, output);
  }
}

/** Returns what the only task of the stack runs with. */
function running({ hosts }: SimulatedSite) {
  const [task, ...others] = hosts.flatMap((host) => host.running);
  if (!task || others.length > 0) throw new Error(`the stack runs ${others.length + (task ? 1 : 0)} tasks`);
  const volume = containerOf(task.spec)!.mounts[0]!.source;
  return { version: variableOf(task.spec, "VERSION"), password: variableOf(task.spec, "PASSWORD"), volume };
}

function storePassword(t: ExecutionContext, checkout: Checkout, password: string): Promise<void> {
  return checkout.succeed(t, ["env", "set", "--project-name", "shop", `PASSWORD=${password}`]);
}

async function isPending({ connection }: SimulatedSite): Promise<boolean> {
  return (await listVariables(connection, "shop"))[0]!.variables[0]!.isPending;
}

/** @param play tells whether the command had that many steps */
async function atEachStep(t: ExecutionContext, fewest: number, play: (step: number) => Promise<boolean>) {
  let steps = 0;
  while (steps < MAX_STEPS && (await play(steps + 1))) steps++;
  t.true(steps >= fewest && steps < MAX_STEPS, `${steps} steps`);
}

/** Acts once, before the call with a number among those that count. */
function atStep(step: number, act: (kill: () => void) => Promise<void> | void, counts = isStep) {
  let left = step;
  const beforeCall: Typing["beforeCall"] = (path, kill) => (counts(path) && --left === 0 ? act(kill) : undefined);
  return { beforeCall, hasActed: () => left <= 0 };
}

/** Whoever removes the service, the next `up` must mount the volume that it had last. */
async function keepsItsVolume(t: ExecutionContext, site: SimulatedSite, checkout: Checkout, typing?: Typing) {
  const { volume } = running(site);
  await checkout.succeed(t, ["service", "rm", "shop_web"]);
  await untilAtRest(site);
  await checkout.succeed(t, UP, typing);
  t.is(running(site).volume, volume);
}

scenario(
  "the leader records up -V, although tsctl is killed as soon as the leader has taken it",
  async (t, { site }) => {
    const checkout = new Checkout(site, "ann").write("v1");
    await storePassword(t, checkout, "first");
    await checkout.succeed(t, UP);
    const before = running(site);
    await storePassword(t, checkout, "second");
    await checkout.run([...UP, "-V"], { beforeCall: (path, kill) => (path === FOLLOW ? kill() : undefined) });
    await untilAtRest(site);
    t.not(running(site).volume, before.volume);
    t.false(await isPending(site));
    await keepsItsVolume(t, site, checkout);
  },
);

for (const client of ["tsctl", "self-deploying"] as const) {
  scenario(`up -V may be killed at each step (${client})`, async (t, { site }) => {
    const checkout = new Checkout(site, "ann").write("v0", { PASSWORD: "p" });
    await checkout.succeed(t, UP, { client });
    await atEachStep(t, 4, async (step) => {
      const killer = atStep(step, (kill) => kill());
      await checkout.write(`v${step}`, { PASSWORD: "p" }).run([...UP, "-V"], { client, ...killer });
      await untilAtRest(site);
      await keepsItsVolume(t, site, checkout, { client });
      t.is(running(site).version, `v${step}`);
      return killer.hasActed();
    });
  });
}

scenario("the leader may be lost after each write of up -V", async (t, { site }) => {
  const checkout = new Checkout(site, "ann").write("v0");
  await storePassword(t, checkout, "p0");
  await checkout.succeed(t, UP);
  await atEachStep(t, 8, async (step) => {
    const before = running(site);
    await storePassword(t, checkout, `p${step}`);
    const first = site.state.version;
    let change: Promise<void> | undefined;
    const beforeCall = (path: string): void => {
      if (path === SUBMIT) change ??= site.changeLeader(step);
    };
    await checkout.write(`v${step}`).succeed(t, [...UP, "-V"], { beforeCall });
    const writes = site.state.version - first;
    await change;
    t.like(running(site), { version: `v${step}`, password: `p${step}` });
    t.not(running(site).volume, before.volume);
    t.false(await isPending(site));
    await keepsItsVolume(t, site, checkout);
    return step < writes;
  });
});

/** The first checkout pauses at each call up to its submission. A build is such a pause. */
function untilSubmitted(): (path: string) => boolean {
  let isSubmitted = false;
  return (path) => {
    const counts = !isSubmitted;
    isSubmitted ||= path === SUBMIT;
    return counts;
  };
}

scenario("a stored password that is rotated and deployed during another up does not come back", async (t, { site }) => {
  const [ann, bob] = [new Checkout(site, "ann").write("v0"), new Checkout(site, "bob")];
  await storePassword(t, ann, "p0");
  await ann.succeed(t, UP);
  let replans = 0;
  await atEachStep(t, 15, async (step) => {
    const rotate = async (): Promise<void> => {
      await storePassword(t, bob, `p${step}`);
      await bob.write(`bob${step}`).succeed(t, UP);
      t.like(running(site), { version: `bob${step}`, password: `p${step}` });
    };
    const pause = atStep(step, rotate, untilSubmitted());
    const { status, output } = await ann.write(`ann${step}`).run(UP, pause);
    if (!pause.hasActed()) return false;
    t.is(status, 0, output);
    t.like(running(site), { version: `ann${step}`, password: `p${step}` }, output);
    if (output.includes("the stored variables of shop have changed meanwhile: planning again")) replans++;
    return true;
  });
  t.true(replans > 0);
});

scenario("nor does the password of a checkout's .env, whose up is refused", async (t, { site }) => {
  const [ann, bob] = [new Checkout(site, "ann"), new Checkout(site, "bob")];
  await ann.write("v0", { PASSWORD: "p0" }).succeed(t, UP);
  await atEachStep(t, 15, async (step) => {
    const rotate = () => bob.write(`bob${step}`, { PASSWORD: `p${step}` }).succeed(t, UP);
    const pause = atStep(step, rotate, untilSubmitted());
    const { status, output } = await ann.write(`ann${step}`, { PASSWORD: `p${step - 1}` }).run(UP, pause);
    if (!pause.hasActed()) return false;
    t.is(status, 1, output);
    t.regex(output, /outdated value of variable PASSWORD/);
    t.like(running(site), { version: `bob${step}`, password: `p${step}` });
    return true;
  });
});

scenario("a volume that is renewed during another up stays mounted", async (t, { site }) => {
  const [ann, bob] = [new Checkout(site, "ann"), new Checkout(site, "bob")];
  await ann.write("v0", { PASSWORD: "p" }).succeed(t, UP);
  await atEachStep(t, 15, async (step) => {
    let volume = "";
    const renew = async (): Promise<void> => {
      await bob.write(`bob${step}`, { PASSWORD: "p" }).succeed(t, [...UP, "-V"]);
      ({ volume } = running(site));
    };
    const pause = atStep(step, renew, untilSubmitted());
    await ann.write(`ann${step}`, { PASSWORD: "p" }).succeed(t, UP, pause);
    if (pause.hasActed()) t.like(running(site), { version: `ann${step}`, volume });
    return pause.hasActed();
  });
});

/** The killed `up` replaces a file on the node, which no transaction of the leader can include. */
function storyKilledAt(lostAtStep: number): ProjectStory {
  const up = { kind: "up", machine: "laptop", flags: ["--follow", "./db.json"] } as const;
  const actions: readonly Step[] = [
    { kind: "write", file: "data/rows" },
    { kind: "edit", machine: "laptop", file: "db.json" },
    { ...up, lostAtStep },
    up,
  ];
  return { seed: 1, first: { mounts: ["db.json", "data"], decision: "--follow" }, actions };
}

test.serial("an edited file arrives, at whichever step the first up with it was killed", async (t) => {
  await atEachStep(t, 6, async (step) => {
    let isKilled = false;
    await playsWell(t, storyKilledAt(step), async (story) => {
      const verdict = await simulateProject(story);
      isKilled = verdict.trace.some((line) => line.includes("up ends with undefined"));
      return verdict;
    });
    return isKilled;
  });
});
