/** What has really happened during a story. The rules judge by this, and not by what the managers report. */
import type { Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { Application } from "./application.js";
import type { Inspector, Process } from "./site.js";
import type { Step } from "./story.js";

/** A step that has run a client. */
export interface Act {
  readonly step: Step;
  /** The file at that time. */
  readonly app: Application;
  output(): string;
  /** Undefined while the client runs, and if it was killed. */
  status?: number | undefined;
}

export interface Journal {
  readonly inspector: Inspector | undefined;
  readonly running: Set<Process>;
  readonly doors: Map<string, "admitted" | "refused" | "absent">;
  /** The acts since the stack was last at rest. */
  readonly acts: Act[];
  /** Whether a drain or a change of leader has been in progress since then. @param what a host, or "leader" */
  wasDisturbed(what?: string): boolean;
}

/** A rule is told of each event after the journal. */
export interface Rule {
  started?(process: Process): void;
  ended?(process: Process, wasStopped: boolean): void;
  volumeRemoved?(name: string, host: string): void;
  doorChanged?(door: string, before: string | undefined): void;
  began?(act: Act): void;
  exited?(act: Act): void;
  /** @param events the history's messages since the last rest */
  rested?(services: readonly Service[], events: readonly string[]): void;
}

export type RuleMaker = (journal: Journal, broken: (text: string) => void) => Rule;

export function hasFlag({ step }: Act, flag: string): boolean {
  return step.kind === "deploy" && step.flags.includes(flag);
}

export function isDeploymentBy({ step }: Act, client: string): boolean {
  return step.kind === "deploy" && step.client === client;
}

/** Returns the one act that has written services since the last rest, unless there were several. */
export function soleWriter({ acts }: Journal): Act | undefined {
  const writers = acts.filter(({ step }) => step.kind !== "backup");
  return writers.length === 1 ? writers[0] : undefined;
}
