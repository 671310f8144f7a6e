/** Lets the agent and tsctl work on real files in virtual time, in which nothing may wait for another thread. */
import childProcess from "node:child_process";
import { EventEmitter } from "node:events";
import fs from "node:fs";
import promises from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { PassThrough } from "node:stream";
import threads from "node:worker_threads";
import { type DeliveryJob, JOBS, unpacked } from "../../../src/agent/project-files/jobs.js";
import { SafeFolder } from "../../../src/agent/project-files/safe-folder.js";
import { deliverFiles } from "../../../src/agent/project-files/volume-files.js";

/** The agent's jobs, without the stage: no container needs its mounts. */
const UNSTAGED = {
  ...JOBS,
  prepare(): void {},
  deliver({ mounts }: DeliveryJob): void {
    for (const volume of mounts.flatMap((one) => one.volume ?? [])) {
      using folder = new SafeFolder(volume.path);
      deliverFiles(folder, unpacked(volume));
    }
  },
};

class FilesThread extends EventEmitter {
  ref(): void {}
  unref(): void {}
  terminate(): void {}
  postMessage([name, args]: [keyof typeof JOBS, unknown[]]): void {
    const job = async (): Promise<unknown> => Reflect.apply(UNSTAGED[name], undefined, args);
    job().then(
      (result) => this.emit("message", { result }),
      ({ message }: Error) => this.emit("message", { problem: message }),
    );
  }
}

/** Stands for the program that measures volumes, which a node may also report without their sizes. */
function spawn(): EventEmitter {
  const child = Object.assign(new EventEmitter(), { stdin: new PassThrough(), stdout: new PassThrough() });
  queueMicrotask(() => child.emit("close"));
  return child;
}

const AT_ONCE = {
  lstat: async (path: string, options?: fs.StatOptions) => fs.lstatSync(path, options),
  stat: async (path: string, options?: fs.StatOptions) => fs.statSync(path, options),
  readFile: async (path: string, encoding?: BufferEncoding) => fs.readFileSync(path, { encoding }),
  realpath: async (path: string) => fs.realpathSync.native(path),
  opendir: async (path: string) => fs.readdirSync(path, { withFileTypes: true }),
  rm: async (path: string, options?: fs.RmOptions) => fs.rmSync(path, options),
};

/**
 * @param tracked lists what git tracks in a folder; undefined without a repository
 * @param more further functions of node:fs/promises
 * @returns a function that restores the process
 */
export function enterFileProcess(
  tracked: (folder: string) => readonly string[] | undefined,
  more: object = {},
): () => void {
  const spawnSync = (program: string, args: readonly string[]): object => {
    if (program !== "git") throw new Error(`${program} ${args.join(" ")} is started`);
    // The repository has no commit.
    const paths = args.includes("ls-files") ? tracked(args[1]!) : undefined;
    return { status: paths ? 0 : 128, stdout: paths?.join("\0") };
  };
  const changes: readonly (readonly [object, object])[] = [
    [promises, { ...AT_ONCE, ...more }],
    // No power fails here.
    [fs, { fsyncSync: () => {}, fdatasyncSync: () => {} }],
    [threads, { Worker: FilesThread }],
    [childProcess, { spawn, spawnSync }],
  ];
  const before = changes.map(([module, change]) => {
    const own = Object.fromEntries(Object.keys(change).map((key) => [key, Reflect.get(module, key)]));
    Object.assign(module, change);
    return [module, own] as const;
  });
  syncBuiltinESMExports();
  return () => {
    for (const [module, own] of before) Object.assign(module, own);
    syncBuiltinESMExports();
  };
}
