/** Takes the steps of a story on a site, and then deploys a good file. It stops at the first violation. */
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { SecretSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { APPLY_FLAG } from "../../src/model/stacks/ignored-by-docker.js";
import { readEvents } from "../../src/operations/history/events.js";
import { type Application, type Client, isGood, PLAIN, servicesOf, writeCompose } from "./application.js";
import type { Act } from "./journal.js";
import { Judge } from "./judge.js";
import { untilAtRest } from "./rest.js";
import type { Site } from "./site.js";
import type { Step, Story } from "./story.js";

export const DEPLOY = { kind: "deploy", client: "tsctl", flags: ["--prune"] } as const satisfies Step;
/** The rules expect a rollback to restore all earlier settings. */
const EXACTLY = ["--allow-opening", "--restore-values"];
const PATIENCE = ["--timeout", "3m"];
const WAITING = [...PATIENCE, "--verify", "3s"];
const ACTIVATIONS = 20;

/** Gives a new cluster its proxy and its target of backups. */
export async function prepareCluster(site: Site): Promise<void> {
  const key = { annotations: { name: "key" }, data: Buffer.from("0123456789abcdef".repeat(4)) };
  await site.connection.call(ControlService.createSecret, { spec: SecretSpec.fromPartial(key) });
  for (const words of [
    ["backup-target", "create", "main", "--no-nightly", "--repository", site.directory, "--password-secret", "key"],
    ["ingress", "enable", "--detach", "--email", "ada@shop.test", "--acme-directory", "https://127.0.0.1:1/"],
  ]) {
    const command = site.run("tsctl", words);
    if ((await command.status) !== 0) throw new Error(command.output());
  }
}

export class Player {
  readonly judge: Judge;
  readonly #site: Site;
  readonly #story: Story;
  readonly #pending: Promise<void>[] = [];
  #app: Application;
  #files = 0;
  #lastEvent = 0;

  constructor(site: Site, story: Story) {
    this.judge = new Judge(site);
    this.#site = site;
    this.#story = story;
    this.#app = { ...PLAIN, ...story.first };
  }

  async play(): Promise<void> {
    const { first, actions } = this.#story;
    const edits = [first, ...actions.flatMap((step) => (step.kind === "edit" ? step.set : []))];
    this.#site.observe(
      this.judge,
      edits.flatMap(({ password }) => password || []),
    );
    for (const step of [DEPLOY, ...actions]) await this.#take(step);
    if (this.#pending.length > 0) await this.#rest();
    const bad = servicesOf(this.#app).filter(([role]) => !isGood(this.#app[role]));
    await this.#take({ kind: "edit", set: Object.fromEntries(bad.map(([role]) => [role, "v99"])) });
    await this.#take(DEPLOY);
  }

  async #take(step: Step): Promise<void> {
    if (this.judge.violations.length > 0) return;
    this.judge.note(JSON.stringify(step));
    if (step.kind === "edit") {
      this.#app = { ...this.#app, ...step.set };
      return;
    }
    this.#pending.push(this.#perform(step));
    await (step.nextMs === undefined ? this.#rest() : this.#site.sleep(step.nextMs));
  }

  async #rest(): Promise<void> {
    await Promise.all(this.#pending.splice(0));
    const unrest = await untilAtRest(this.#site);
    if (unrest) this.judge.broken(5, `the stack never comes to rest: ${unrest}`);
    const events: string[] = [];
    for await (const { sequence, message } of readEvents(this.#site.connection, { afterSequence: this.#lastEvent })) {
      this.#lastEvent = sequence;
      if (new RegExp(`${this.#site.stack}[._]`).test(message)) events.push(message);
    }
    this.judge.rested((await this.#site.look()).services, events);
  }

  #perform(step: Exclude<Step, { readonly kind: "edit" }>): Promise<void> {
    const site = this.#site;
    const { stack } = site;
    const service = "role" in step ? `${stack}_${new Map(servicesOf(this.#app)).get(step.role) ?? step.role}` : "";
    const tsctl = (...words: string[]): Promise<void> => this.#run(step, "tsctl", words);
    switch (step.kind) {
      case "deploy": {
        const { client, flags } = step;
        const file = writeCompose(this.#app, client, site, `compose-${++this.#files}.yaml`);
        const own = { tsctl: [...WAITING, APPLY_FLAG], "self-deploying": WAITING, docker: [] }[client];
        return this.#run(step, client, [
          "stack",
          "deploy",
          "--resolve-image",
          "never",
          ...own,
          ...flags,
          "-c",
          file,
          stack,
        ]);
      }
      case "stack rollback":
        return tsctl("stack", "rollback", "--yes", ...EXACTLY, ...PATIENCE, stack);
      case "scale":
        return tsctl("service", "scale", "--detach", `${service}=${step.replicas}`);
      case "service update":
        return tsctl("service", "update", "--detach", "--env-add", `VERSION=${step.version}`, service);
      case "service rollback":
        return tsctl("service", "rollback", "--detach", ...EXACTLY, service);
      case "service rm":
        return this.#run(step, "docker", ["service", "rm", service]);
      case "backup":
        return tsctl("backup", "create", ...PATIENCE, `${stack}_${this.#app.volume}`);
      case "prune":
        return site.pruneVolumes();
      case "drain":
        return this.#disturb(step.host, () => this.#drain(step.host, step.forMs));
      case "change leader":
        return this.#disturb("leader", () => site.changeLeader(step.afterWrites));
    }
  }

  async #run(step: Step, client: Client, words: readonly string[]): Promise<void> {
    const site = this.#site;
    const { status, output, kill } = site.run(client, words);
    const act: Act = { step, app: this.#app, output };
    this.judge.began(act);
    if (step.lostMs !== undefined) void site.sleep(step.lostMs).then(kill);
    act.status = await status;
    await site.look();
    this.judge.exited(act);
  }

  async #disturb(what: string, action: () => Promise<void>): Promise<void> {
    const { disturbances } = this.#site;
    if (disturbances.get(what) === Number.POSITIVE_INFINITY) return;
    disturbances.set(what, Number.POSITIVE_INFINITY);
    await action();
    disturbances.set(what, this.#site.now());
    this.judge.note(`${what} is back`);
  }

  async #drain(host: string, forMs: number): Promise<void> {
    const set = (availability: string) =>
      this.#site.run("tsctl", ["node", "update", "--availability", availability, host]);
    const drain = set("drain");
    await drain.status;
    this.judge.note(drain.output());
    await this.#site.sleep(forMs);
    for (let left = ACTIVATIONS; (await set("active").status) !== 0; left--) {
      if (left === 0) throw new Error(`${host} stays drained`);
      await this.#site.sleep(1000);
    }
  }
}
