/**
 * Describes what a guide takes for granted, such as a service that exists or a host that has failed. The commands come from the guide itself. One that no step
 * mentions is run as it is: it must succeed, and print the words that the guide shows.
 */

import { type Example, examplesOf } from "./examples.js";

/** Shell scripts by machine, which run in this order. A plain string runs where the guide's commands do. */
export type Scripts = string | Readonly<Record<string, string>>;

export interface Step {
  /** The step belongs to the next example that contains this text. */
  readonly at: string;
  /** The machine, where only the guide's prose names it. */
  readonly on?: string;
  readonly before?: Scripts;
  /** Values for the placeholders in the example. */
  readonly fill?: Readonly<Record<string, string>>;
  /** The file that the example is saved as. */
  readonly file?: string;
  /** Makes a whole file of an example that shows only a part. */
  readonly complete?: (part: string) => string;
  /** When the command prints the text, the reader types the output of the script. "[y/N]" is always answered with yes. */
  readonly answers?: readonly (readonly [prompt: string, script: string])[];
  /** The command does not end by itself. The reader presses Ctrl-C when it has printed this, and what the guide shows. */
  readonly interruptAt?: string;
  /** The exit status, where the guide shows a failure. */
  readonly status?: number;
  /** The expected output, where these machines cannot produce the one in the guide. */
  readonly shown?: string;
  /** Repeats the command until it works, where the reader would wait for something. */
  readonly repeat?: true;
  /** For a block that shows only output: the script that prints it. */
  readonly printedBy?: string;
  readonly after?: Scripts;
  /** Tests the effect that the guide promises. It is repeated until it succeeds. */
  readonly check?: Scripts;
  readonly skip?: Skip;
}

export interface Skip {
  readonly reason: string;
  /** The test that covers it instead, named as in scripts/series/list.ts; undefined if none does. */
  readonly test: string | undefined;
}

export interface Walkthrough {
  /** The cluster at the start: host1 and the following hosts, with the managers first. */
  readonly managers: number;
  readonly workers?: number;
  /** The guide that this one continues, on the cluster that it has left. */
  readonly continues?: string;
  /** Where commands without a prompt are typed. Default: host1. */
  readonly on?: string;
  readonly steps: readonly Step[];
  readonly skippedChapters?: Readonly<Record<string, Skip>>;
}

export type PlannedExample = Example & Omit<Step, "at">;

/** Joins a guide's examples with their steps. @throws Error for a step without an example, and for a file that no step uses */
export function planOf(guide: string, { steps, skippedChapters = {} }: Walkthrough): readonly PlannedExample[] {
  const left = [...steps];
  const plan = examplesOf(guide).map((example): PlannedExample => {
    const skip = skippedChapters[example.chapter];
    if (skip) return { ...example, skip };
    return left[0] && example.text.includes(left[0].at) ? { ...example, ...left.shift() } : example;
  });
  const stale = left[0]?.at ?? Object.keys(skippedChapters).find((title) => !plan.some((one) => one.chapter === title));
  if (stale) throw new Error(`the guide ${guide} has no example for the step "${stale}"`);
  const unused = plan.find(({ kind, file, printedBy, skip }) => kind === "file" && !(file || printedBy || skip));
  if (unused) throw new Error(`no step uses this block of the guide ${guide}:\n${unused.text}`);
  return plan;
}

/** Returns a function that puts YAML below keys such as "services.web". */
export function below(path: string): (part: string) => string {
  return (part) => path.split(".").reduceRight((text, key) => `${key}:\n${text.replace(/^(?=.)/gm, "  ")}`, part);
}

/** Returns a command that creates a service, and waits only until its tasks run. */
export function createService(name: string, flags: string): string {
  return `tsctl service create --quiet --update-monitor 200ms --name ${name} ${flags}`;
}

/** Scripts that unplug a host at the switch, and plug it in again. */
export const unplug = (host: string) => ({ laptop: `ip -n switch link set to-${host} nomaster` });
export const plugIn = (host: string) => ({ laptop: `ip -n switch link set to-${host} master br0` });

export const DAEMON_FLAGS = { file: "/etc/default/tswarmd", after: "systemctl restart tswarmd" } as const;
