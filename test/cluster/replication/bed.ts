/** Three managers with engines, a replicated database on them, and an application that writes to it from a fourth node. */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import type { ExecutionContext } from "ava";
import { Cluster } from "../../../scripts/fabric/cluster.js";
import { makeImage } from "../../../scripts/fabric/image.js";
import { LoadAwareDeadline, nextPoll, until } from "../../../scripts/fabric/poll.js";
import { BUILD } from "../../../scripts/fabric/programs.js";
import { PROJECT } from "../../sources.js";
import type { TaskRow } from "../with-cluster.js";
import { Absences, beyondBudget } from "./absences.js";
import { type Database, servicesOf } from "./databases.js";
import { thinImage } from "./thin-image.js";
import { Writes } from "./writes.js";

export const HOSTS = ["host1", "host2", "host3"] as const;
/** It has no engine, so no member runs there. */
const APPLICATION = "app";
const WRITER = join(PROJECT, "test/cluster/replication/writer.mjs");
const TSCTL = join(BUILD, "src/cli/main.js");
const DEBIAN_PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const LIMIT_MS = 180_000;
const CATCH_UP_MS = 20_000;

const run = promisify(execFile);

/** Returns the archive of files that stands in for debian:12 below the Dockerfile of a folder. */
export function baseImageOf(folder: string): string {
  const archive = join(BUILD, "debian", `${basename(folder)}.tar`);
  if (!existsSync(archive)) throw new Error(`${archive} is missing: run scripts/setup/fetch-debian-image.sh ${folder}`);
  return archive;
}

export class Bed {
  readonly cluster: Cluster;
  readonly database: Database;
  readonly writes: Writes;
  readonly absences = new Absences();
  readonly #diary: string[] = [];
  /** The host whose manager gets the commands. */
  #desk: string = HOSTS[0];

  /** Creates the hosts. From now on {@link remove} removes everything. @param tag a short name that is unique among the tests */
  constructor(tag: string, database: Database) {
    const hosts = { hosts: HOSTS, managers: HOSTS, clients: [APPLICATION] };
    this.cluster = Cluster.prepare({
      ...hosts,
      tag: `${tag}${process.pid % 10_000}`,
      engines: {},
      ownMounts: true,
      ownSessions: true,
    });
    this.database = database;
    this.writes = new Writes(join(this.cluster.directory, "writes"));
    writeFileSync(this.writes.file, "");
  }

  /** Deploys the database from its Compose file, and resolves when the application writes. */
  async begin(): Promise<void> {
    const { cluster, database } = this;
    await cluster.begin();
    await cluster.startDaemon(APPLICATION);
    for (const host of HOSTS) await this.absences.follow(host, cluster.engines.of(host).socket);
    const env = cluster.engines.clientEnvironment(this.#desk);
    const archive = baseImageOf(database.folder);
    const { base, volumes } = database.hasThinImage
      ? await thinImage(archive, join(cluster.directory, "image"))
      : { base: readFileSync(archive), volumes: [] };
    // With the containerd store, "docker import" would compress the layer.
    await cluster.engines.of(this.#desk).load(makeImage({ tags: ["debian:12"], base, config: { Env: [DEBIAN_PATH] } }));

    const folder = join(cluster.directory, "stack");
    cpSync(join(PROJECT, database.folder), folder, { recursive: true });
    const passwords = [...database.secrets, "recovery.key"].map((file) => {
      const password = randomBytes(16).toString("hex");
      writeFileSync(join(folder, file), `${password}\n`);
      return password;
    });
    this.note("the deployment begins");
    const services = servicesOf(database).map((name) => [name.replace(`${database.name}_`, ""), { volumes }]);
    writeFileSync(join(folder, "mounts.yaml"), JSON.stringify({ services: Object.fromEntries(services) }));
    const files = ["-c", database.file ?? "compose.yaml", ...(database.hasThinImage ? ["-c", "mounts.yaml"] : [])];
    const deploy = ["stack", "deploy", "--strict", "--build", "--verify=1s", ...files, database.name];
    await run(process.execPath, [TSCTL, "-s", cluster.socket, ...deploy], { env, cwd: folder });
    await this.#untilUp();
    if (database.prepare) await this.ask("exec", database.groups[0]![0]!, "--", ...database.prepare);

    await this.tsctl("secret", "create", "recovery-key", join(folder, "recovery.key"));
    const share = join(cluster.directory, "backups");
    mkdirSync(share);
    await this.tsctl(
      "backup-target",
      "create",
      "main",
      "--no-nightly",
      "--repository",
      share,
      "--password-secret",
      "recovery-key",
    );
    await this.tsctl(
      ...["service", "create", "--detach", "--name", "writer", "--constraint", `node.hostname==${APPLICATION}`],
      ...["--network", database.network, "--env", `PASSWORD=${passwords[0]}`],
      ...["--", process.execPath, WRITER, database.protocol, database.host, this.writes.file],
    );
    await this.untilWhole();
  }

  /** Runs a command that changes something. @returns its output @throws Error unless it succeeds */
  async tsctl(...args: readonly string[]): Promise<string> {
    this.note(`tsctl ${args.slice(0, 8).join(" ")}`);
    const { status, stdout, stderr } = await this.cluster.outcomeMeanwhile(args, this.#desk);
    if (status !== 0) throw new Error(`tsctl ${args.join(" ")} ended with status ${status}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Runs a command that can be repeated, until it succeeds. @returns its output */
  async ask(...args: readonly string[]): Promise<string> {
    let outcome = { stdout: "", stderr: "" };
    await this.until(`tsctl ${args.join(" ")}`, async () => {
      const { status, ...output } = await this.cluster.outcomeMeanwhile(args, this.#desk);
      outcome = output;
      return status === 0;
    }).catch((error: Error) => Promise.reject(new Error(`${error.message}: ${outcome.stderr}`)));
    return outcome.stdout;
  }

  async primaryHost(): Promise<string> {
    const { groups, isPrimary } = this.database;
    let host: string | undefined;
    await this.until("a member is the primary", async () => {
      for (const member of groups[0]!) {
        const { status } = await this.cluster.outcomeMeanwhile(
          ["exec", member, "--", "sh", "-c", isPrimary],
          this.#desk,
        );
        if (status === 0) host = this.absences.up.get(member);
      }
      return host !== undefined;
    });
    return host!;
  }

  async powerOff(host: string): Promise<void> {
    this.note(`${host} loses power`);
    this.#desk = HOSTS.find((other) => other !== host)!;
    this.absences.powerOff(host);
    await this.cluster.powerOff(host);
  }

  /** Disconnects a host from all others, until `cluster.heal`. */
  cut(host: string): void {
    this.note(`${host} is cut off`);
    this.#desk = HOSTS.find((other) => other !== host)!;
    this.cluster.cut(host);
  }

  async powerOn(host: string): Promise<void> {
    this.note(`${host} boots`);
    const engine = this.cluster.engines.of(host);
    this.cluster.heal(host);
    await engine.restart();
    await this.absences.follow(host, engine.socket);
    await this.cluster.startDaemon(host);
  }

  /** Waits until a write that begins after a moment is acknowledged. */
  async untilWritten(sinceMs = Date.now()): Promise<void> {
    await this.until("a write is acknowledged", () => (this.writes.acknowledged.at(-1)?.begunMs ?? 0) > sinceMs);
  }

  /** Waits until all members are up, no update is under way, and the application writes. */
  async untilWhole(): Promise<void> {
    await this.#untilUp();
    await this.untilWritten();
    this.note("whole");
  }

  /** Returns the ids of the acknowledged writes that some member lacks, although it has had time to catch up. */
  async lostWrites(sinceMs = 0): Promise<readonly string[]> {
    const ids = this.writes.acknowledged.filter(({ begunMs }) => begunMs > sinceMs).map(({ id }) => id);
    const lost = new Set<string>();
    for (const member of this.database.groups[0]!) {
      let missing = ids;
      const hasAll = async () => {
        const rows = new Set((await this.ask("exec", member, "--", ...this.database.list)).split("\n"));
        missing = ids.filter((id) => !rows.has(id));
        return missing.length === 0;
      };
      const deadline = new LoadAwareDeadline(CATCH_UP_MS);
      while (!(await hasAll()) && !deadline.isOver) await nextPoll(0);
      for (const id of missing) lost.add(id);
    }
    return [...lost];
  }

  /** Returns when a PostgreSQL was promoted since a moment, by its own log. The other databases have no such moment. */
  async promotionsSince(sinceMs: number): Promise<readonly number[]> {
    if (this.database.protocol !== "postgres") return [];
    const args = ["service", "logs", "--raw", "--since", new Date(sinceMs).toISOString(), this.database.host];
    const { stdout, stderr } = await this.cluster.outcomeMeanwhile(args, this.#desk);
    const lines = `${stdout}${stderr}`.matchAll(/(\S+ \S+ UTC) \S+ LOG: +selected new timeline/g);
    return [...lines].map(([, time]) => Date.parse(time!));
  }

  /** Returns the members that tswarm has stopped while another of their group was away. */
  get beyondBudget(): readonly string[] {
    const stops = this.database.groups.flatMap((group) => beyondBudget(this.absences.events, group));
    return stops.map(({ member, atMs }) => `${member} at ${clock(atMs)}`);
  }

  until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    return until(what, holds, { limitMs: LIMIT_MS, intervalMs: 250 });
  }

  note(text: string): void {
    this.#diary.push(`${clock(Date.now())} ${text}`);
  }

  /** What was done, and what happened to the members and the writer, in the order of time. */
  get story(): readonly string[] {
    const events = this.absences.events.map((one) => `${clock(one.atMs)}   ${one.member} on ${one.host}: ${one.kind}`);
    const errors = this.writes.errors.map(({ atMs, message }) => `${clock(atMs)}     writer: ${message}`);
    return [...this.#diary, ...events, ...errors].sort();
  }

  /** Describes the state after a failure. */
  async report(): Promise<string> {
    const logs = servicesOf(this.database).map((service) => [
      "service",
      "logs",
      "--timestamps",
      "--tail",
      "40",
      service,
    ]);
    const commands = [["stack", "ps", "--no-trunc", this.database.name], ["why"], ...logs];
    const outcomes = await Promise.all(commands.map((args) => this.cluster.outcomeMeanwhile(args, this.#desk)));
    const shown = outcomes.map(({ stdout, stderr }) => stdout + stderr);
    return [...this.story.slice(-100), ...shown, this.cluster.logs()].join("\n");
  }

  async remove(): Promise<void> {
    this.absences.close();
    await this.cluster.remove();
  }

  async #untilUp(): Promise<void> {
    const { name, groups } = this.database;
    const members = groups.flat();
    await this.until("all members are up", async () => {
      if (this.absences.up.size < members.length) return false;
      const updates = await this.ask("service", "inspect", ...servicesOf(this.database));
      if (/"updating"/i.test(updates)) return false;
      const states = await this.ask("stack", "ps", "--filter", "desired-state=running", "--format", "json", name);
      const tasks = JSON.parse(states) as readonly TaskRow[];
      return tasks.filter(({ currentState }) => currentState === "running").length === members.length;
    });
  }
}

/** Provides a database for a test, tells its story when the test fails, and removes it afterwards. */
export async function withBed(
  t: ExecutionContext,
  tag: string,
  database: Database,
  work: (bed: Bed) => Promise<void>,
): Promise<void> {
  // Every wait has a limit of its own.
  t.timeout(1_200_000);
  const bed = new Bed(tag, database);
  try {
    await bed.begin();
    await work(bed);
  } catch (error) {
    t.log(await bed.report());
    throw error;
  } finally {
    await bed.remove();
  }
}

function clock(ms: number): string {
  return new Date(ms).toISOString().slice(11, 23);
}
