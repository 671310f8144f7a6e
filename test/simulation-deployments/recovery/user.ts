/** The person who deploys and moves the applications, and has their newest files. */
import { systemClock as clock } from "../../../src/async/clock.js";
import type { Outcome, SimulatedCluster } from "./cluster.js";
import { readRows } from "./disk.js";
import { PATIENCE, passwordText, serviceDeployment, stackDeployment, volumeOf, writerOf } from "./files.js";
import type { Judge } from "./judge.js";
import { NAMES, type Name, PLAIN, type Settings, type Step, WORKERS } from "./story.js";

const POLL_MS = 1000;
/** A step is refused while a scheduled backup has the volume, so it is tried again. */
const ATTEMPTS = 3;
const RETRY_MS = 10_000;

export class User {
  /** The newest files. */
  readonly applications = new Map<Name, Settings>();
  /** The applications that the user has removed. Their files are still there. */
  readonly removed = new Set<Name>();
  /** The host to which each folder was moved last. */
  readonly holders = new Map<Name, string>();

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly judge: Judge,
  ) {}

  async prepare(): Promise<void> {
    const { directory } = this.cluster;
    await this.cluster.createSecret("key", "0123456789abcdef".repeat(4));
    await this.#succeed([
      "backup-target",
      "create",
      "main",
      "--no-nightly",
      "--repository",
      directory,
      "--password-secret",
      "key",
    ]);
    const acme = ["--email", "ada@shop.test", "--acme-directory", "https://127.0.0.1:1/"];
    await this.#succeed(["ingress", "enable", "--detach", ...acme]);
  }

  /** A step about an application that does not run does nothing, unless it deploys. @throws Error when it fails */
  async take(step: Exclude<Step, { readonly kind: "back up" }>): Promise<void> {
    const { name } = step;
    const settings = this.applications.get(name);
    if (step.kind === "deploy") return this.#change(name, { ...PLAIN, ...settings, ...step.set });
    if (!settings || this.removed.has(name)) return;
    if (step.kind === "move") return this.#move(name, settings, step.to);
    if (step.kind === "restart")
      return this.#succeed(["service", "update", "--force", ...PATIENCE, name === "solo" ? name : `${name}_web`]);
    this.removed.add(name);
    await this.#succeed([name === "solo" ? "service" : "stack", "rm", name]);
  }

  /** Changes the files of an application, without deploying them. */
  edit(name: Name, set: Partial<Settings>): void {
    this.applications.set(name, { ...PLAIN, ...this.applications.get(name), ...set });
  }

  /** Returns the command that deploys the newest files, after creating the secret that it needs. */
  async deployment(name: Name, set: Partial<Settings> = {}): Promise<readonly string[]> {
    const { state, directory } = this.cluster;
    const settings = { ...this.applications.get(name)!, ...set };
    this.removed.delete(name);
    if (name !== "solo") return stackDeployment(name, settings, directory);
    const { password } = settings;
    if (password > 0 && !state.all("secret").some(({ spec }) => spec!.annotations!.name === `p${password}`))
      await this.cluster.createSecret(`p${password}`, `${passwordText(password)}\n`);
    return serviceDeployment(settings, state.all("service").find(({ spec }) => spec!.annotations!.name === name)?.spec);
  }

  async run(words: readonly string[]): Promise<Outcome> {
    this.judge.note(`tsctl ${words.join(" ")}`);
    const outcome = await this.cluster.run(words);
    this.judge.note(`ends with ${outcome.status}\n${outcome.output.trimEnd().replace(/^/gm, "    | ")}`);
    return outcome;
  }

  async #change(name: Name, settings: Settings): Promise<void> {
    if (settings.data === "folder" && !this.applications.has(name)) {
      const host = WORKERS[NAMES.indexOf(name) % WORKERS.length]!;
      this.cluster.node(host).disk.putDirectory(volumeOf(name, settings), []);
    }
    this.applications.set(name, settings);
    await this.#succeed(await this.deployment(name));
  }

  async #move(name: Name, settings: Settings, to: string): Promise<void> {
    if (settings.data === "none") return;
    const volume = volumeOf(name, settings);
    const writer = () => this.judge.containers.find((one) => one.volume?.name === volume);
    while (!writer()) await clock.pause(POLL_MS);
    const from = writer()!;
    if (from.host === to) return;
    if (settings.data === "volume") return this.#succeed(["volume", "move", ...PATIENCE, volume, "--to", to]);
    // tswarm moves no directory, so it is copied by hand, and the old copy keeps its name.
    await this.#succeed(["service", "scale", ...PATIENCE, `${writerOf(name)}=0`]);
    while (writer()) await clock.pause(POLL_MS);
    this.holders.set(name, to);
    this.cluster.node(to).disk.putDirectory(volume, readRows(from.volume!));
    await this.#succeed(["volume", "pin", volume, "--node", to]);
    await this.#succeed(["service", "scale", ...PATIENCE, `${writerOf(name)}=1`]);
  }

  async #succeed(words: readonly string[]): Promise<void> {
    for (let left = ATTEMPTS; ; left--) {
      const { status, output } = await this.run(words);
      if (status === 0) return;
      if (left === 1) throw new Error(`tsctl ${words.join(" ")}: ${output}`);
      await clock.pause(RETRY_MS);
    }
  }
}
