/** A cluster with PostgreSQL and a writing client, on which sequences of operations and faults are played. */
import { setTimeout as wait } from "node:timers/promises";
import { CommitRecord, DATABASE_CLIENT } from "../../../scripts/database/commit-record.js";
import { Postgres } from "../../../scripts/database/postgres.js";
import { type Runtime, witnessImage } from "../../../scripts/database/witness.js";
import { Cluster } from "../../../scripts/fabric/cluster.js";
import { until } from "../../../scripts/fabric/poll.js";
import type { Outcome } from "../../../scripts/fabric/tsctl.js";
import type { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeStatus_State as NodeState,
  RaftMemberStatus_Reachability as Reachability,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { VolumeMove_Phase as Phase } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { heartbeatSeconds } from "../with-cluster.js";
import { causeFault, SILENCING } from "./faults.js";
import { ManagerView } from "./manager-view.js";
import type { Change, ChangeStep, Fault, MoveStep, Step } from "./sequence.js";

const MANAGERS = ["host1", "host2", "host3"];
const HOSTS = [...MANAGERS, "host4"];
/** How long a fault lasts; a long one lasts this much after its node was declared down. A replacement elsewhere starts within that time. */
const FAULT_MS = { brief: 500, long: 2000 };
const LIMIT_MS = 90_000;
const MAX_ATTEMPTS = 10;

export interface Setting {
  readonly runtime: Runtime;
  readonly hasEngines: boolean;
}

/** What must never happen, counted since the database was created. */
export interface Damage {
  readonly lostCommits: number;
  readonly secondWriters: number;
  readonly emptyStarts: number;
}

export class Trial {
  readonly cluster: Cluster;
  readonly database: Postgres;
  readonly record: CommitRecord;
  /** What was done in the current sequence, with the hosts' names. */
  readonly diary: string[] = [];
  /** How each move of the current sequence has ended. */
  readonly moves: string[] = [];
  readonly #setting: Setting;
  readonly #views: ReadonlyMap<string, ManagerView>;
  #release = 1;
  /** The host whose manager gets the commands. It is never the one with a fault. */
  #desk = MANAGERS[0]!;

  private constructor(cluster: Cluster, setting: Setting) {
    this.cluster = cluster;
    this.#setting = setting;
    this.#views = new Map(MANAGERS.map((name) => [name, new ManagerView(cluster.socketOf(name))]));
    this.database = new Postgres(cluster.directory, { name: "db", runtime: setting.runtime, port: 5432 });
    this.record = new CommitRecord(cluster, this.database.port);
  }

  /** Starts the cluster and the client; {@link begin} creates the database. */
  static async prepare(tag: string, setting: Setting): Promise<Trial> {
    const cluster = await Cluster.start({
      tag,
      hosts: HOSTS,
      managers: MANAGERS,
      clients: [DATABASE_CLIENT],
      timeoutMs: LIMIT_MS,
      daemonArguments: ["--heartbeat-period", String(heartbeatSeconds())],
      ...(setting.hasEngines ? { engines: {} } : {}),
    });
    try {
      return new Trial(cluster, setting);
    } catch (error) {
      await cluster.remove();
      throw error;
    }
  }

  async begin(): Promise<void> {
    if (this.#setting.runtime === "container") await this.cluster.engines.load(witnessImage());
    await this.#create();
    await this.#untilBack();
  }

  /** Plays a sequence, and waits until the database is back. @throws Error when it does not come back, or a command misbehaves */
  async play(steps: readonly Step[]): Promise<Damage> {
    this.diary.length = 0;
    this.moves.length = 0;
    for (const step of steps) await ("move" in step ? this.#move(step) : this.#changeUnderFault(step));
    await this.#untilBack();
    const { starts } = this.database.witness;
    return {
      lostCommits: (await this.record.lost()).length,
      secondWriters: starts.filter(({ overlaps }) => overlaps).length,
      emptyStarts: starts.slice(1).filter(({ isEmpty }) => isEmpty).length,
    };
  }

  /** Describes the state after a failure. */
  async report(): Promise<string> {
    const starts = this.database.witness.starts.slice(-8).map((start) => JSON.stringify(start));
    const lists = [
      ["node", "ls"],
      ["service", "ps", "--no-trunc", "db"],
      ["volume", "ls"],
    ];
    const outcomes = await Promise.all(lists.map((args) => this.cluster.outcomeMeanwhile(args, this.#desk)));
    const shown = outcomes.map(({ stdout, stderr }) => stdout + stderr);
    return [...this.diary, "The last starts:", ...starts, ...shown, this.cluster.logs()].join("\n");
  }

  async remove(): Promise<void> {
    for (const view of this.#views.values()) view.close();
    await this.record.stop();
    await this.cluster.remove();
  }

  async #changeUnderFault({ change, fault, isHasty, other }: ChangeStep): Promise<void> {
    if (!isHasty) await this.#untilBack();
    if (!fault) return this.#change(change!, () => this.#until("it stops", () => this.database.servers.length === 0));
    const host = await this.#placeOf(fault, this.#otherHost(other));
    await this.#during(fault, host, async (hold) => {
      if (change) await this.#change(change, () => wait(FAULT_MS.brief));
      await hold();
    });
  }

  /** @param whileStopped runs between the two halves of a change that stops the database */
  async #change(change: Change, whileStopped: () => Promise<void>): Promise<void> {
    const update = ["service", "update", "--detach", "db"];
    const holder = this.database.host;
    switch (change) {
      case "stop-first update":
      case "start-first update":
        await this.#tsctl([
          ...update,
          "--update-order",
          change.split(" ")[0]!,
          "--env-add",
          `RELEASE=${++this.#release}`,
        ]);
        return;
      case "scale to 0 and back":
        await this.#tsctl([...update, "--replicas", "0"]);
        await whileStopped();
        await this.#tsctl([...update, "--replicas", "1", "--env-add", `RELEASE=${++this.#release}`]);
        return;
      case "remove and create":
        // The old task is still ending when the new service asks for the volume.
        await this.#tsctl(["service", "rm", "db"], /not found|no such/i);
        this.#release++;
        return this.#create();
      case "drain":
        await this.#tsctl(["node", "update", "--availability", "drain", holder]);
        await whileStopped();
        await wait(FAULT_MS.brief);
        await this.#tsctl(["node", "update", "--availability", "active", holder]);
        return;
    }
  }

  async #move({ move, fault, phase, other }: MoveStep): Promise<void> {
    await this.#untilBack();
    const source = this.database.host;
    const target = this.#otherHost(other);
    const host = fault && (await this.#placeOf(fault, target));
    const isDrain = move === "drain with move";
    // A drain chooses its target among the active nodes.
    const paused = isDrain ? HOSTS.filter((name) => name !== source && name !== target) : [];
    if (isDrain) await this.#tsctl(["node", "update", "--availability", "pause", ...paused]);
    const args = isDrain
      ? ["node", "update", "--availability", "drain", "--move-volumes", source]
      : ["volume", "move", "db", "--to", target];
    const begunMs = Date.now();
    let outcome: Outcome | undefined;
    const command = this.#try(args).then((ended) => {
      outcome = ended;
    });
    if (fault) {
      await this.#untilMoves(`the move is in ${phase}`, (phases) => {
        return outcome !== undefined || phases.some((one) => one >= Phase[phase]);
      });
      await this.#during(fault, host!, (hold) => hold());
    }
    await this.#until("the command ends", () => outcome !== undefined);
    await command;
    await this.#untilMoves("the move is over", (phases) => phases.length === 0);
    if (isDrain) await this.#tsctl(["node", "update", "--availability", "active", source, ...paused]);
    await this.#untilBack();
    const hasSucceeded = outcome!.status === 0;
    if (!hasSucceeded && (!fault || fault.kind === "kill manager")) throw new Error("the move has failed");
    if (hasSucceeded && this.database.host !== target) throw new Error(`the database does not run on ${target}`);
    const result = hasSucceeded ? "moved" : outcome!.stderr.trim().split("\n").at(-1);
    this.moves.push(`${result} (${this.record.longestGapMs(begunMs)} ms without a commit)`);
  }

  #otherHost(choice: number): string {
    const others = HOSTS.filter((name) => name !== this.database.host);
    return others[choice % others.length]!;
  }

  /** Returns the host of a fault, and sends the commands to another one from now on. */
  async #placeOf({ at }: Fault, other: string): Promise<string> {
    const host = at === "leader" ? await this.cluster.untilLeader() : at === "holder" ? this.database.host : other;
    this.#desk = MANAGERS.find((name) => name !== host)!;
    return host;
  }

  /** Runs work while a fault lasts, and then waits until the cluster is whole. @param work gets a function that waits for the fault's duration */
  async #during(fault: Fault, host: string, work: (hold: () => Promise<void>) => Promise<void>): Promise<void> {
    const { cluster, database } = this;
    this.#note(`${fault.kind} on ${host}`);
    const repair = await causeFault(fault.kind, { cluster, host, database, hasEngine: this.#setting.hasEngines });
    try {
      await work(async () => {
        if (fault.isLong && SILENCING.includes(fault.kind)) {
          await this.#until(`${host} is down`, async () => {
            const node = (await this.#view.nodes())?.find(({ id }) => id === cluster.nodeId(host));
            return node?.status?.state === NodeState.DOWN;
          });
        }
        await wait(fault.isLong ? FAULT_MS.long : FAULT_MS.brief);
      });
    } finally {
      this.#note(`repair of ${host}`);
      await repair();
    }
    await this.#untilWhole();
  }

  /** Waits until every manager follows a leader and sees all nodes ready. */
  async #untilWhole(): Promise<void> {
    for (const [name, view] of this.#views) {
      await this.#until(`${name} sees a whole cluster`, async () => (await view.nodes())?.every(isWell) ?? false);
    }
  }

  /** Waits until the latest release runs, the managers say so too, and it takes commits through every host. */
  async #untilBack(): Promise<void> {
    await this.#until(`release ${this.#release} starts`, () => {
      return this.database.witness.starts.at(-1)?.release === this.#release;
    });
    await this.#until("one task runs", async () => {
      const wanted = (await this.#view.tasks())?.filter(({ desiredState }) => desiredState <= TaskState.RUNNING);
      return wanted?.length === 1 && wanted[0]!.status?.state === TaskState.RUNNING;
    });
    await this.record.untilCommits();
    await this.#untilWhole();
  }

  /** Waits for a condition on the phases of the moves that are under way. */
  async #untilMoves(what: string, holds: (phases: readonly Phase[]) => boolean): Promise<void> {
    const seen = async () => {
      const phases = (await this.#view.moves())?.map(({ phase }) => phase);
      if (!phases || !holds(phases)) return false;
      this.#note(`${what}: ${phases.map((phase) => Phase[phase]).join() || "none is under way"}`);
      return true;
    };
    await until(what, seen, { limitMs: LIMIT_MS, intervalMs: 50 });
  }

  #create(): Promise<void> {
    return this.#tsctl(this.database.createArguments(this.#release, "--detach"), /already|exists/);
  }

  /**
   * Runs a command, and repeats it when it fails: a change of leader interrupts it, and leaves open whether it has taken effect.
   * @param done matches the error of a repetition whose work is done
   */
  async #tsctl(args: readonly string[], done?: RegExp): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const { status, stderr } = await this.#try(args);
      if (status === 0 || (attempt > 1 && done?.test(stderr))) return;
      if (attempt === MAX_ATTEMPTS) throw new Error(`tsctl ${args.slice(0, 2).join(" ")} keeps failing: ${stderr}`);
      await this.#until("a leader answers", async () => (await this.#view.moves()) !== undefined);
    }
  }

  async #try(args: readonly string[]): Promise<Outcome> {
    const line = `tsctl ${args.slice(0, 8).join(" ")}`;
    this.#note(line);
    const outcome = await this.cluster.outcomeMeanwhile(args, this.#desk);
    if (outcome.status !== 0) this.#note(`${line}: status ${outcome.status}: ${outcome.stderr.trim()}`);
    return outcome;
  }

  get #view(): ManagerView {
    return this.#views.get(this.#desk)!;
  }

  #until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    return until(what, holds, { limitMs: LIMIT_MS, intervalMs: 250 });
  }

  #note(text: string): void {
    this.diary.push(`${new Date().toISOString().slice(11, 23)} ${text}`);
  }
}

function isWell({ status, managerStatus }: Node): boolean {
  return status?.state === NodeState.READY && (!managerStatus || managerStatus.reachability === Reachability.REACHABLE);
}
