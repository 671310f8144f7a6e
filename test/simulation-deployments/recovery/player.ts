/**
 * Plays a story: a backup of the state, a day's work, the loss of the manager, the recovery, and the advice of `why`.
 */
import { type MakeDirectoryOptions, mkdirSync } from "node:fs";
import { systemClock as clock } from "../../../src/async/clock.js";
import type { Log } from "../../../src/log/log.js";
import type { CommittedState } from "../../../src/store/committed-state.js";
import { variableOf } from "../application.js";
import { enterFileProcess } from "../projects/file-process.js";
import { performInVirtualTime, type Verdict } from "../simulate.js";
import { Follower, problemText } from "./advice.js";
import { SimulatedCluster } from "./cluster.js";
import { openDoors, wantedDoors } from "./doors.js";
import { writerOf } from "./files.js";
import { Judge } from "./judge.js";
import { MANAGER, NAMES, type Name, type RecoveryStory, WORKERS } from "./story.js";
import { User } from "./user.js";

interface Backup {
  readonly state: CommittedState;
  /** The host on which each volume was written. */
  readonly holders: ReadonlyMap<string, string>;
}

const REST_MS = 10_000;
const OUTAGE_MS = 60_000;
/** Long enough for the leader to give up on the nodes that are late, and to replace their tasks. */
const LOOKS_AFTER_MS = 30_000;
const LAST_LOOKS = 5;
/** The agent opens folders only to write them to the disk, and no power fails here. */
const DURABLE_FOLDERS = {
  mkdir: async (path: string, options?: MakeDirectoryOptions) => mkdirSync(path, options),
  open: async () => ({ sync: async () => {}, close: async () => {}, [Symbol.asyncDispose]: async () => {} }),
};

export async function simulateRecovery(story: RecoveryStory): Promise<Verdict> {
  const leave = enterFileProcess(() => undefined, DURABLE_FOLDERS);
  try {
    return await performInVirtualTime(story.seed, (directory, log) => new RecoveryPlayer(story, directory, log));
  } finally {
    leave();
  }
}

class RecoveryPlayer {
  readonly judge: Judge = new Judge(() => this.#cluster.nodes);
  readonly #cluster: SimulatedCluster;
  readonly #user: User;
  readonly #follower: Follower;

  constructor(
    private readonly story: RecoveryStory,
    directory: string,
    log: Log,
  ) {
    this.#cluster = new SimulatedCluster(story.seed, directory, log, this.judge);
    this.#user = new User(this.#cluster, this.judge);
    this.#follower = new Follower(this.#cluster, this.#user, this.judge, story.first);
  }

  async play(): Promise<void> {
    const backup = await this.#work();
    await this.#recover(backup);
    await this.judge.checkCopies();
    if (this.judge.violations.length === 0) await this.#settle();
  }

  async #work(): Promise<Backup> {
    const { first, actions } = this.story;
    await this.#cluster.startManager();
    await this.#connect([MANAGER, ...WORKERS]);
    await this.#user.prepare();
    for (const name of NAMES) if (first[name]) await this.#user.take({ kind: "deploy", name, set: first[name] });
    let backup = Promise.resolve(this.#backUp());
    for (const step of actions) {
      if (step.kind === "back up") backup = clock.pause(step.afterMs).then(() => this.#backUp());
      else await this.#user.take(step);
      this.judge.write();
    }
    await backup;
    await this.#expectServing("the applications do not serve before the loss", []);
    return backup;
  }

  #backUp(): Backup {
    this.judge.note("the state is backed up");
    const holders = this.judge.containers.flatMap(({ volume, host }) => (volume ? [[volume.name, host] as const] : []));
    return { state: this.#cluster.copyState(), holders: new Map(holders) };
  }

  async #recover({ state, holders }: Backup): Promise<void> {
    const { judge } = this;
    const cluster = this.#cluster;
    const { isForced = false, lateMs = {}, isImpatient, restarts } = this.story.first;
    judge.note("the manager is lost");
    cluster.stopManager();
    if (!isForced) await cluster.replaceManagerHost();
    // What the nodes have been told already, they still carry out.
    await clock.pause(OUTAGE_MS);
    judge.lost(state, cluster.state, this.#user.applications, holders);
    judge.write();
    judge.note(isForced ? "a new cluster is forced" : "the state is restored");
    cluster.state = state;
    const nodeId = cluster.nodes[0]!.id;
    const restore = isForced ? undefined : { id: "restore", timeMs: Date.now(), isRehearsal: false, nodeId };
    await cluster.startManager({ restore, forcedNodeId: isForced ? nodeId : undefined, forget: async () => {} });
    const punctual = [MANAGER, ...WORKERS.filter((host) => lateMs[host] === undefined)];
    await this.#connect(punctual);
    if (restarts) {
      await clock.pause(REST_MS);
      judge.note("the manager restarts");
      cluster.stopManager();
      await cluster.startManager();
      await this.#connect(punctual);
    }
    const late = Object.entries(lateMs).map(([host, ms]) => clock.pause(ms).then(() => this.#connect([host])));
    if (isImpatient && late.length > 0) {
      await clock.pause(LOOKS_AFTER_MS);
      if (judge.violations.length === 0) await this.#follower.followAll();
    }
    await Promise.all(late);
    await clock.pause(LOOKS_AFTER_MS);
    judge.write();
  }

  async #settle(): Promise<void> {
    const problems = await this.#follower.followAll();
    for (const problem of problems.filter(
      ({ kind, severity }) => kind === "held-after-recovery" || severity === "error",
    ))
      this.judge.broken(5, `a problem is left: ${problemText(problem)}`);
    if (this.judge.violations.length === 0)
      await this.#expectServing("the newest files do not serve in the end", [...this.#follower.released]);
    await this.judge.checkCopies();
  }

  async #connect(hosts: readonly string[]): Promise<void> {
    await Promise.all(hosts.map((host) => this.#cluster.connect(host)));
    this.judge.note(`connected: ${hosts.join(", ")}`);
  }

  /** Waits for a moment in which no scheduled backup has stopped anything. */
  async #expectServing(kind: string, excepted: readonly Name[]): Promise<void> {
    for (let left = LAST_LOOKS; left > 0; left--) {
      await clock.pause(REST_MS);
      if (!this.#lack(excepted)) return;
    }
    this.judge.broken(5, `${kind}: ${this.#lack(excepted)}`);
  }

  /** Says what the newest files ask for and the hosts lack. What no surviving node has known of may be lost. */
  #lack(excepted: readonly Name[]): string | undefined {
    const doors = openDoors(this.#cluster.nodes);
    const running = this.judge.containers.map(
      ({ task }) => `${task.serviceAnnotations!.name} ${variableOf(task.spec, "VERSION")}`,
    );
    for (const [name, settings] of this.#user.applications) {
      if (excepted.includes(name) || this.#user.removed.has(name)) continue;
      const { data, version, dbVersion } = settings;
      const isKnown = this.judge.hasSurvived(name);
      const wanted = [
        ...(isKnown ? [`${name === "solo" ? name : `${name}_web`} v${version}`] : []),
        ...(data !== "none" && name !== "solo" ? [`${writerOf(name)} v${dbVersion}`] : []),
      ];
      const absent = wanted.find((one) => !running.includes(one));
      if (absent) return `${absent} does not run`;
      const closed = isKnown ? wantedDoors(name, settings).find((door) => !doors.has(door)) : undefined;
      if (closed) return `${closed} is closed`;
    }
    return undefined;
  }
}
