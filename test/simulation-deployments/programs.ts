/** What the programs on the fake hosts do. The stories have one kind, and other tests may bring their own. */
import type { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { errs, variableOf } from "./application.js";
import type { Process } from "./site.js";

export interface Request {
  readonly path: string;
  /** Whether it is a route check, and not a visitor's. */
  readonly isCheck: boolean;
}

export interface Exit {
  /** It counts from when the task is running. Without it, the program exits after a random moment. */
  readonly afterMs?: number;
  readonly isFailure: boolean;
}

export interface Programs {
  versionOf(task: Task): string;
  /** @returns the status; undefined refuses the connection */
  answer(process: Process, request: Request): number | undefined;
  listens(process: Process): boolean;
  /** Without it, or its result, a program that listens has all the ports that its task needs. */
  portOf?(process: Process): number | undefined;
  /** @returns undefined for a program that runs until it is stopped */
  exitOf(process: Process): Exit | undefined;
}

/** @param running lists the tasks of all hosts whose processes live */
export function storyPrograms(running: () => readonly Task[]): Programs {
  const versionOf = ({ spec }: Task): string => variableOf(spec, "VERSION");
  const isBadDatabase = (task: Task): boolean => variableOf(task.spec, "ROLE") === "db" && errs(versionOf(task));
  return {
    versionOf,
    answer: ({ role, version }) => (errs(version) || (role === "web" && running().some(isBadDatabase)) ? 500 : 200),
    listens: ({ role }) => role !== "sidecar" && role !== "migration",
    exitOf({ role, version }) {
      if (role === "migration") return { isFailure: version.endsWith("unmigratable") };
      return version.endsWith("crashing") ? { isFailure: true } : undefined;
    },
  };
}
