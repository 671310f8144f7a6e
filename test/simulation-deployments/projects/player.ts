/** Takes the steps of a project's story, and then deploys a good version. It stops at the first violation. */
import { join } from "node:path";
import { readIfExists } from "../../../src/host/missing-file.js";
import { isWithin } from "../../../src/model/volumes/volume-directories.js";
import { canRun } from "../application.js";
import { untilAtRest } from "../rest.js";
import { perform, type Verdict } from "../simulate.js";
import { isStep, type SimulatedSite } from "../simulated-site.js";
import { Trace } from "../trace.js";
import { Application } from "./application.js";
import { Checkouts } from "./checkouts.js";
import { enterFileProcess } from "./file-process.js";
import { RealStorage } from "./storage.js";
import {
  type Change,
  type File,
  filesIn,
  type Machine,
  type Operation,
  PLAIN,
  type Project,
  type ProjectStory,
  pathOf,
  type Step,
  type Up,
} from "./story.js";

interface Typing {
  readonly machine?: Machine;
  readonly lostMs?: number | undefined;
  readonly lostAtStep?: number | undefined;
}

const PATIENCE = ["--timeout", "1m"];
const CHANGES: readonly Step["kind"][] = [
  "write",
  "track",
  "untrack",
  "edit",
  "fetch",
  "revert",
  "remove",
  "version",
  "mount",
];
const OFFER = /(--(?:follow|keep|copy-once|start-empty)) (\.\/[\w./]*\w)/g;
/** A refusal names one of the files, and a project has at most four. */
const ATTEMPTS = 6;

export async function simulateProject(story: ProjectStory): Promise<Verdict> {
  let player: ProjectPlayer | undefined;
  const leave = enterFileProcess((folder) => player!.checkouts.trackedIn(folder));
  try {
    return await perform(story.seed, {}, (site) => {
      player = new ProjectPlayer(site, story);
      return player;
    });
  } finally {
    leave();
  }
}

class ProjectPlayer {
  readonly judge: Trace;
  readonly checkouts: Checkouts;
  readonly #project: Project;
  readonly #application: Application;
  readonly #storages: readonly RealStorage[];
  readonly #pending: Promise<void>[] = [];
  /** The paths that a flag may have left to the application. */
  readonly #unfollowed = new Set<string>();
  /** The steps since the stack was last at rest. */
  #steps = 0;
  /** The latest `up`, if it has waited and succeeded. */
  #deployed: Up | undefined;
  #isElecting = false;
  /** Counts the commands that may change what runs, so that an `up` can tell whether it is the latest. */
  #operations = 0;

  constructor(
    private readonly site: SimulatedSite,
    private readonly story: ProjectStory,
  ) {
    const { directory, hosts } = site;
    this.judge = new Trace(site);
    this.#project = { ...PLAIN, ...story.first };
    this.checkouts = new Checkouts(directory, this.#project);
    const isForeign = (host: string, source: string): boolean =>
      !isWithin(source, join(directory, host)) &&
      !(host === hosts[0]!.name && isWithin(source, join(directory, "node")));
    this.#application = new Application(this.judge, this.#project.flushed, isForeign);
    this.#storages = hosts.map((host) => new RealStorage(site, host, this.#application));
    for (const [at, host] of hosts.entries()) host.storage = this.#storages[at];
  }

  async play(): Promise<void> {
    const { machine, isTakenOver, decision } = this.#project;
    try {
      if (isTakenOver) this.#storages[0]!.composeUp(this.checkouts.containers());
      const flags = [...(isTakenOver ? ["--take-over"] : []), ...(decision ? [decision, "."] : [])];
      await this.#succeed({ kind: "up", machine, flags, prefers: "--start-empty" });
      for (const step of this.story.actions) await this.#take(step);
      if (this.#pending.length > 0) await this.#rest();
      await this.#take({ kind: "version", version: "v99" });
      await this.#succeed({ kind: "up", machine: "node", prefers: "--follow" });
    } finally {
      for (const id of this.#application.containers.keys()) this.#application.stop(id);
    }
    this.#application.check();
  }

  async #succeed(step: Up): Promise<void> {
    await this.#take(step);
    if (this.judge.violations.length === 0 && this.#deployed !== step)
      this.judge.broken(5, "a good project cannot be deployed: not even with the flags that up offers");
  }

  async #take(step: Step): Promise<void> {
    if (this.judge.violations.length > 0) return;
    this.judge.note(JSON.stringify(step));
    if (isChange(step)) {
      if (this.#steps > 0) this.#steps++;
      if (step.kind === "write") this.#application.write(step.file);
      else this.checkouts.apply(step, this.#application.live);
    } else {
      this.#steps++;
      this.#deployed = undefined;
      this.#pending.push(this.#perform(step));
      await (step.nextMs === undefined ? this.#rest() : this.site.sleep(step.nextMs));
    }
    this.#application.check();
  }

  async #rest(): Promise<void> {
    await Promise.all(this.#pending.splice(0));
    const unrest = await untilAtRest(this.site);
    if (unrest) this.judge.broken(5, `the stack never comes to rest: ${unrest}`);
    const isAlone = this.#steps === 1 && canRun(this.checkouts.version);
    if (this.#deployed && isAlone) this.#checkEdits(this.#deployed.machine);
    this.#steps = 0;
  }

  /** After an `up` that nothing has disturbed, the containers have read what people wrote into its followed files. */
  #checkEdits(machine: Machine): void {
    const { flushed, mounts } = this.#project;
    const follows = (file: File): boolean =>
      (file === pathOf(file) || this.checkouts.tracked.has(file)) &&
      file !== flushed &&
      ![".", `./${file}`, `./${pathOf(file)}`].some((path) => this.#unfollowed.has(path));
    for (const file of filesIn(mounts).filter(follows)) {
      const edits = readIfExists(this.checkouts.pathOf(machine, file))?.match(/edit \d+\n/g) ?? [];
      for (const { name, read } of this.#application.containers.values()) {
        const unread = edits.find((edit) => read.get(file)?.includes(edit) === false);
        if (unread) this.judge.broken(5, `an edit has not arrived: ${name} runs without ${unread.trim()} of ${file}`);
      }
    }
  }

  /** After status 0, what the files say is what runs, whatever earlier commands are still under way. */
  #checkVersion(version: string): void {
    const versions = this.site.inspector.versions().get("web") ?? [];
    if (versions.length === 0 || versions.some((one) => one !== version))
      this.judge.broken(5, `up has succeeded, but its version does not run: web runs [${versions}], not ${version}`);
  }

  async #perform(step: Operation): Promise<void> {
    const { site } = this;
    if (step.kind !== "change leader" && step.kind !== "prune") this.#operations++;
    switch (step.kind) {
      case "up":
        return this.#up(step);
      case "stack rollback":
        return void (await this.#run(["stack", "rollback", "--yes", "--restore-values", ...PATIENCE, site.stack]));
      case "service rollback":
        return void (await this.#run(["service", "rollback", "--detach", "--restore-values", `${site.stack}_web`]));
      case "restart":
        return void (await this.#run(["service", "update", "--force", "--detach", `${site.stack}_web`]));
      case "down":
        return void (await this.#run(["down", ...PATIENCE, "--project-name", site.stack]));
      case "prune":
        for (const storage of this.#storages)
          for (const name of await storage.prune()) this.judge.note(`  ${name} is pruned`);
        return;
      case "change leader":
        if (this.#isElecting) return;
        this.#isElecting = true;
        await site.changeLeader(step.afterWrites);
        this.#isElecting = false;
    }
  }

  async #up(step: Up & Operation): Promise<void> {
    const { machine, prefers, lostMs, lostAtStep } = step;
    const flags = [...(step.flags ?? [])];
    const waiting = flags.includes("--no-wait") ? [] : ["--verify", "3s"];
    for (let left = ATTEMPTS; left > 0; left--) {
      const after = (...names: string[]): string[] => flags.filter((_, at) => names.includes(flags[at - 1]!));
      for (const path of after("--keep", "--copy-once", "--start-empty")) this.#unfollowed.add(path);
      const named = filesIn(this.#project.mounts).filter((file) => after("--follow").includes(`./${file}`));
      const file = this.checkouts.writeCompose(machine);
      const words = ["up", "--file", file, "--resolve-image", "never", ...PATIENCE, ...waiting, ...flags];
      const [{ version }, number] = [this.checkouts, this.#operations];
      const command = this.#run(words, { machine, lostMs, lostAtStep });
      const { status, output } = await this.#application.whileReplacing(named, command);
      if (status === 0 && waiting.length > 0 && number === this.#operations) this.#checkVersion(version);
      if (status === 0 && waiting.length > 0) this.#deployed = step;
      const offers = [...output.matchAll(OFFER)].filter(([, , path]) => !flags.includes(path!));
      const [, flag, path] = offers.find((one) => one[1] === prefers) ?? offers[0] ?? [];
      if (!status || !prefers || !flag) return;
      flags.push(flag, path!);
      this.judge.note(`again with ${flag} ${path}`);
    }
  }

  async #run(
    words: readonly string[],
    { machine = "node", lostMs, lostAtStep }: Typing = {},
  ): Promise<{ readonly status: number | undefined; readonly output: string }> {
    let steps = 0;
    const beforeCall = (path: string): void => {
      if (isStep(path) && ++steps === lostAtStep) command.kill();
    };
    const command = this.site.run("tsctl", words, { isRemote: machine === "laptop", beforeCall });
    if (lostMs !== undefined) void this.site.sleep(lostMs).then(command.kill);
    const status = await command.status;
    const output = command.output();
    this.judge.note(`${words[0]} ends with ${status}\n${output.trimEnd().replace(/^/gm, "    | ")}`);
    return { status, output };
  }
}

function isChange(step: Step): step is Change {
  return CHANGES.includes(step.kind);
}
