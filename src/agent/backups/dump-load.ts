/** Fills the staging volume of a restore from a dump: a second instance of the service runs on that volume, and a command in it reads the dump. */
import { randomBytes } from "node:crypto";
import { createReadStream, createWriteStream } from "node:fs";
import { readdir, statfs } from "node:fs/promises";
import { join } from "node:path";
import { status as Code } from "@grpc/grpc-js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ResticProgress, Snapshot } from "../../api/generated/tswarm/v1/restic.js";
import type { RestoreStepRequest_Load as Load } from "../../api/generated/tswarm/v1/restores.js";
import { abortable } from "../../async/timeout.js";
import { withoutValues } from "../../model/secrets/hidden-values.js";
import { withLoadOutput } from "../../model/status/program-output.js";
import type { PayloadSpecs } from "../../model/template/payload-template.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import type { TaskController } from "../runtime/contract.js";
import { quote } from "../shell.js";
import type { Volume } from "../volumes/contract.js";
import { readLines } from "../volumes/transfer/script-runner.js";
import type { TransferContext } from "../volumes/transfer/transfer-context.js";
import { checkSpace } from "../volumes/transfer/transfer-target.js";
import { stepFailure } from "../volumes/volume-calls.js";
import { ErrorTail, planDump } from "./dump-command.js";
import { succeedsIn } from "./dump-file.js";
import { type IsolatedTask, whileServing } from "./dump-server.js";
import { type LoadPlace, loadTask, withoutProgram } from "./dump-task.js";
import { sizeProblem } from "./loaded-size.js";
import type { Restic } from "./restic.js";
import type { ResticError } from "./restic-errors.js";
import { DUMP_FILE } from "./snapshots.js";
import { socketFoldersOf } from "./socket-folders.js";

/** Passes an unprepared task without a network to `use`. Afterwards the task is killed if it runs, and removed. */
export type RunIsolated = (
  task: Task,
  payloads: PayloadSpecs,
  use: (task: IsolatedTask) => Promise<void>,
) => Promise<void>;

export interface DumpLoadOptions {
  readonly context: TransferContext;
  readonly load: Load;
  readonly staging: Volume;
  readonly restic: Restic;
  readonly snapshot: Snapshot;
  readonly runIsolated: RunIsolated;
}

/** What a load leaves free, because the live volume is usually on the same disk. */
const RESERVE_BYTES = 128 << 20;
const SPACE_CHECK_MS = 250;
const PREPARE_MINUTES = 60;
/** How long the command may neither read nor write. One statement may build the index of a large table. */
const SILENCE_HOURS = 6;
/** Runs its arguments, and fails if they leave input unread: such a command would succeed with an empty database. */
const READS_ALL = `"$@" || exit
if read -r rest || [ -n "$rest" ]; then echo "the command has not read all of its standard input" >&2; exit 1; fi`;

export class DumpLoad {
  activity = "fetching the dump";
  readonly #options: DumpLoadOptions;
  readonly #task: Task;
  readonly #failed = new AbortController();
  /** Whether the node has the dump and the image, so that a failure says something about the backup. */
  #isPrepared = false;
  #bytes: () => number = () => 0;

  constructor(options: DumpLoadOptions) {
    this.#options = options;
    this.#task = options.load.task!;
  }

  get progress(): ResticProgress {
    return { bytes: this.#bytes(), totalBytes: this.#options.snapshot.bytes };
  }

  /** @throws Error with one line, without the values of the task's environment and secrets */
  async run(cancelled: AbortSignal): Promise<void> {
    const signal = AbortSignal.any([cancelled, this.#failed.signal]);
    const watch = setInterval(() => void this.#checkSpace(), SPACE_CHECK_MS);
    try {
      await this.#load(signal);
    } catch (error) {
      const secrets = this.#options.load.secrets.map(({ spec }) => Buffer.from(spec?.data ?? []).toString());
      const { spec, serviceAnnotations } = this.#task;
      const hide = (text = "") => withoutValues(text, spec, serviceAnnotations?.name, secrets);
      const { message, refusal } = error as ResticError;
      const failure = Object.assign(
        new Error(hide(message)),
        refusal && { refusal: { ...refusal, cause: hide(refusal.cause) } },
      );
      throw !this.#isPrepared || signal.aborted ? failure : stepFailure(failure, Code.DATA_LOSS);
    } finally {
      clearInterval(watch);
    }
  }

  async #load(signal: AbortSignal): Promise<void> {
    const { load, staging, snapshot } = this.#options;
    const { isOffline = false, isMember, acceptsSize } = load;
    const service = `service ${this.#task.serviceAnnotations?.name}`;
    const path = await this.#fetch(signal);
    const place = await this.#prepareVolume(signal);
    const first = loadTask(this.#task, newTaskId(), place);
    if (isOffline) {
      this.#begin(`preparing ${service} on a new volume, without its server`);
      await this.#withTask(withoutProgram(first.task), signal, async (idle) => {
        await idle.start();
        await this.#feed(idle.controller, path, signal);
      });
    } else {
      this.#begin(`starting ${service} on a new volume, without a network`);
      await this.#serve(first.task, signal, async (controller, running) => {
        await this.#feed(controller, path, running);
        this.#begin("stopping it");
      });
    }
    if ((await readdir(staging.mountpoint)).length === 0) {
      throw new Error(
        `${service} has written nothing into volume ${load.volume}; check that the volume is mounted where the service keeps its data`,
      );
    }
    if (isOffline ? !isMember : first.standIns.length > 0) await this.#tryStart(place, signal);
    const problem = acceptsSize ? undefined : await sizeProblem(staging.mountpoint, snapshot.bytes, isOffline);
    if (problem !== undefined) throw new Error(problem);
  }

  /** A database may reject the files of an offline load, or miss those that it kept in another volume, such as its log. */
  async #tryStart(place: LoadPlace, signal: AbortSignal): Promise<void> {
    const { isOffline } = this.#options.load;
    const { task, standIns } = loadTask(this.#task, newTaskId(), place);
    this.#begin(`starting ${isOffline ? "the server" : "it again"}, to check the new volume`);
    await this.#serve(task, signal, async () => {}).catch((error: Error) => {
      signal.throwIfAborted();
      if (isOffline) throw error;
      throw new Error(
        `the server does not start again with the loaded data, and probably needs files in ${standIns.join(" or ")}, which is not restored: ${error.message}`,
      );
    });
  }

  #begin(activity: string, bytes: () => number = () => 0): void {
    this.activity = activity;
    this.#bytes = bytes;
  }

  /** The dump is whole before anything reads it. @returns its path */
  async #fetch(signal: AbortSignal): Promise<string> {
    const { context, load, staging, restic, snapshot } = this.#options;
    await checkSpace(load.volume, { ...staging, mountpoint: context.folder }, snapshot.bytes);
    const path = join(context.folder, DUMP_FILE);
    const file = createWriteStream(path, { mode: 0o600 });
    this.#begin(this.activity, () => file.bytesWritten);
    await restic.read(snapshot.id, DUMP_FILE, file, signal).finally(() => file.destroy());
    return path;
  }

  /** Gives the staging volume the owner and mode of the present one, which may have been set by hand. */
  async #prepareVolume(signal: AbortSignal): Promise<LoadPlace> {
    const { context, load, staging, snapshot } = this.#options;
    const { file } = snapshot;
    const own = await context.find(load.volume);
    if (file) {
      const path = quote(join(staging.mountpoint, file.name));
      const text = `: >${path}\nchown ${file.uid}:${file.gid} ${path}\nchmod ${file.mode.toString(8)} ${path}`;
      await context.scripts.check(
        `create ${file.name} in volume ${staging.name}`,
        { text, isPrivileged: true },
        signal,
      );
    } else if (own) {
      const paths = `--reference=${quote(own.mountpoint)} -- ${quote(staging.mountpoint)}`;
      const script = { text: `chown ${paths}\nchmod ${paths}`, isPrivileged: true };
      await context.scripts.check(`set the owner of volume ${staging.name}`, script, signal);
    }
    const present = new Set<string>();
    for (const { name, isWritable } of volumeUses(this.#task)) {
      if (!isWritable && (await context.find(name))) present.add(name);
    }
    const siblings = context.node.tasks().filter(({ serviceId }) => serviceId === this.#task.serviceId);
    const socketFolders = socketFoldersOf(siblings);
    return { volume: load.volume, staging: staging.name, file: file?.name, present, socketFolders };
  }

  #serve(
    task: Task,
    signal: AbortSignal,
    work: (controller: TaskController, signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    return this.#withTask(task, signal, (server) =>
      whileServing(server, (running) => work(server.controller, running), signal),
    );
  }

  #withTask(task: Task, signal: AbortSignal, use: (prepared: IsolatedTask) => Promise<void>): Promise<void> {
    const { load, runIsolated } = this.#options;
    const payloads: PayloadSpecs = {
      secret: (id) => load.secrets.find((one) => one.id === id)?.spec,
      config: (id) => load.configs.find((one) => one.id === id)?.spec,
    };
    return runIsolated(task, payloads, async (server) => {
      const { controller } = server;
      {
        using _limit = this.#failAfter(
          PREPARE_MINUTES * 60_000,
          `the service's image was not pulled within ${PREPARE_MINUTES} minutes`,
        );
        await controller.prepare(signal, () => {});
      }
      signal.throwIfAborted();
      this.#isPrepared = true;
      await use(server);
    });
  }

  async #feed(controller: TaskController, path: string, signal: AbortSignal): Promise<void> {
    const silent = `the load command has neither read nor written anything for ${SILENCE_HOURS} hours`;
    using silence = this.#failAfter(SILENCE_HOURS * 3_600_000, silent);
    const succeeds = (probe: readonly string[]) => succeedsIn(controller, probe, signal);
    const { command: planned } = await planDump(this.#options.load.command, succeeds);
    const command = (await succeeds(["sh", "-c", ":"])) ? ["sh", "-c", READS_ALL, "sh", ...planned] : planned;
    const session = await controller.exec!({ command, env: [], dir: "", user: "", stdin: true });
    const file = createReadStream(path);
    this.#begin("loading the dump", () => file.bytesRead);
    file.on("data", () => silence.refresh()).on("error", (error) => this.#failed.abort(error));
    // A command that has ended no longer reads, and its status says why.
    file.pipe(session.stdin).on("error", () => {});
    const output = new ErrorTail();
    const errors = new ErrorTail();
    const into = (tail: ErrorTail) => (line: string) => {
      silence.refresh();
      tail.add(line);
    };
    try {
      const outputs = [readLines(session.stdout, into(output)), readLines(session.stderr, into(errors))];
      const [status] = await abortable(Promise.all([session.exit, ...outputs]), signal);
      if (status === 0) return;
      throw new Error(withLoadOutput(`the load command exited with status ${status}`, errors.text || output.text));
    } finally {
      file.destroy();
      session.close();
    }
  }

  /** @returns a timer that is cleared when it is disposed of */
  #failAfter(delayMs: number, error: string): NodeJS.Timeout {
    return setTimeout(() => this.#failed.abort(new Error(error)), delayMs);
  }

  async #checkSpace(): Promise<void> {
    const disk = await statfs(this.#options.staging.mountpoint).catch(() => undefined);
    // A file system without a fixed size reports no blocks at all.
    if (!disk?.blocks || disk.bavail * disk.bsize >= RESERVE_BYTES) return;
    this.#failed.abort(new Error("loading the dump would fill the disk; free space, or choose another node with --to"));
  }
}

function newTaskId(): string {
  return randomBytes(12).toString("hex");
}
