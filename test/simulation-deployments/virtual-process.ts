/** Puts this process into virtual time, with all that tsctl would otherwise wait for. */
import childProcess from "node:child_process";
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";
import { SeededRandom } from "../simulation/random.js";
import { type TurnTime, virtualTimers } from "../simulation-cluster/virtual-timers.js";

export const EPOCH_MS: number = Date.UTC(2026, 0, 1);
/** Clients poll 20 times a second, which would take most of the simulation's time. */
const POLL_MS = { usual: 50, simulated: 900 } as const;

/** @returns a function that restores real time */
export function enterVirtualTime(time: TurnTime, seed: number): () => void {
  const restore = virtualTimers(time, EPOCH_MS, (text) => {
    throw new Error(text);
  });
  Math.random = new SeededRandom(seed, "jitter").next;
  const { setTimeout } = timers;
  const { randomUUID } = crypto;
  const { timeout } = AbortSignal;
  const { execFile } = childProcess;
  const sleep = (ms: number, value: unknown, { signal }: { readonly signal?: AbortSignal } = {}): Promise<unknown> =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = (): void => reject(signal!.reason);
      signal?.addEventListener("abort", abort);
      time.after(ms < POLL_MS.usual ? ms : Math.max(ms, POLL_MS.simulated), () => {
        signal?.removeEventListener("abort", abort);
        resolve(value);
      });
    });
  const withoutGit = (_: string, __: unknown, ___: unknown, done: (error: Error, output: string) => void): void =>
    done(new Error("no such program"), "");
  AbortSignal.timeout = (ms) => {
    const controller = new AbortController();
    time.after(ms, () => controller.abort());
    return controller.signal;
  };
  Object.assign(crypto, { randomUUID: () => String(time.stamp()) });
  Object.assign(timers, { setTimeout: sleep });
  Object.assign(childProcess, { execFile: withoutGit });
  syncBuiltinESMExports();
  return () => {
    AbortSignal.timeout = timeout;
    Object.assign(crypto, { randomUUID });
    Object.assign(timers, { setTimeout });
    Object.assign(childProcess, { execFile });
    syncBuiltinESMExports();
    restore();
  };
}
