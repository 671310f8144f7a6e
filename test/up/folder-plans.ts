import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { ExecutionContext } from "ava";
import { mountAt, partsOf, projectFilesProblem, projectMounts } from "../../src/model/stacks/project-files.js";
import { type ProjectFile, unpackFiles } from "../../src/model/stacks/project-files-archive.js";
import { NO_PATHS, type PathDecision } from "../../src/model/stacks/stack-record.js";
import { pinnedTargets } from "../../src/model/volumes/volume-directories.js";
import { slotUser, volumeUses } from "../../src/model/volumes/volume-use.js";
import { containerOf } from "../../src/model/workload.js";
import { nameOf } from "../../src/rollout/plan/live-stack.js";
import { loadStack } from "../../src/stacks/compose/load.js";
import { openCheckout } from "../../src/stacks/project/checkout.js";
import { precedentOf } from "../../src/stacks/project/earlier-mounts.js";
import type { FolderOnNode, PathFacts, PathState } from "../../src/stacks/project/facts.js";
import { pathOfName } from "../../src/stacks/project/names.js";
import { findUses } from "../../src/stacks/project/path-uses.js";
import { type FolderPlan, planFolder } from "../../src/stacks/project/plan.js";
import { temporaryDirectory } from "../temporary-directory.js";

export type Mounts = Readonly<Record<string, readonly unknown[]>>;

export interface Given extends Partial<PathFacts> {
  /** Further keys of services. */
  readonly keys?: Readonly<Record<string, object>>;
  readonly says?: Readonly<Record<string, PathDecision>>;
  readonly keeps?: readonly string[];
  readonly ownNodeId?: string;
  /** Further keys of the file. */
  readonly top?: object;
  readonly inPlace?: FolderOnNode;
  readonly takesOwners?: boolean;
}

/** @param files git tracks those that begin with "+"; without any, there is no repository */
export function checkoutWith(t: ExecutionContext, ...files: readonly string[]): string {
  const directory = join(temporaryDirectory(t), "shop");
  mkdirSync(directory);
  for (const name of files.map((one) => one.replace(/^\+/, ""))) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), name);
  }
  const tracked = files.flatMap((one) => (one.startsWith("+") ? one.slice(1) : []));
  for (const args of tracked.length > 0 ? [["init"], ["add", ...tracked]] : []) {
    execFileSync("git", args, { cwd: directory, stdio: "ignore", env: { PATH: process.env.PATH } });
  }
  return directory;
}

export function plan(directory: string, mounts: Mounts, given: Given = {}): FolderPlan {
  const { says = {}, keys = {}, keeps = [], ownNodeId, top, inPlace, takesOwners = false, ...known } = given;
  const services = Object.fromEntries(
    Object.entries(mounts).map(([name, volumes]) => [name, { image: "a", volumes, ...keys[name] }]),
  );
  const above = dirname(directory);
  const env = { PATH: process.env.PATH, PWD: directory, HOME: join(above, "home"), GIT_CEILING_DIRECTORIES: above };
  const readFile = (path: string) =>
    path === "-" ? Buffer.from(JSON.stringify({ services, ...top })) : readFileSync(path);
  const stack = loadStack({ name: "shop", files: ["-"], directory, env, readFile, meaning: "compose" });
  const checkout = openCheckout(directory, env);
  const none = new Map<string, never>();
  const nodeNames = new Map([["n1", "host1"]]);
  const empty = { recorded: NO_PATHS, live: none, origins: none, pins: none, onNodes: none, nodeNames };
  const { uses, obstacles } = findUses(stack, checkout, directory, precedentOf({ ...empty, ...known }, inPlace));
  const decisions = new Map(Object.entries(says).map(([name, one]) => [pathOfName(name, checkout), one]));
  return planFolder(
    { ...stack, obstacles },
    {
      checkout,
      uses,
      decisions,
      keeps: keeps.map((name) => pathOfName(name, checkout)),
      ownNodeId,
      inPlace,
      takesOwners,
      facts: { ...empty, mounted: new Set(), ...known },
    },
  );
}

/** Returns what is left of a deployment after `tsctl down`. */
export function removed({ stack, recorded }: FolderPlan): Given {
  const volumes = stack.services.flatMap(({ spec }) => volumeUses(slotUser("", spec, 1)));
  return { recorded, pins: new Map(volumes.map(({ name }) => [name, { nodeId: "n1", hasData: true }])) };
}

export function running(done: FolderPlan): Given {
  const live = new Map(done.stack.services.map((one) => [nameOf(one), one.spec]));
  return { ...removed(done), live, mounted: new Set(removed(done).pins!.keys()) };
}

export function onNodes(...nodes: readonly (Record<string, PathState> | undefined)[]): Given {
  return { onNodes: new Map(nodes.map((paths, at) => [`n${at + 1}`, paths && new Map(Object.entries(paths))])) };
}

export function filesIn({ stack }: FolderPlan, archive: string): ProjectFile[] {
  const parts = stack.services.flatMap(({ spec }) => partsOf(archive, containerOf(spec.task)!.secrets));
  const secrets = stack.secrets.filter((one) => parts.some(({ secretName }) => secretName === one.annotations?.name));
  return secrets.length > 0 ? unpackFiles(secrets.map(({ data }) => data)) : [];
}

/** Describes what the containers get, or what keeps the plan from being carried out. */
export function outcome(done: FolderPlan): string[] {
  const open = [...done.stack.obstacles!, ...done.questions.map(({ name, choices }) => `${name}? ${choices}`)];
  if (open.length > 0) return open;
  return done.stack.services.flatMap(({ name, spec }) => {
    const container = containerOf(spec.task)!;
    const described = projectMounts(container);
    const targets = new Set([...described, ...container.mounts].map(({ target }) => target).sort());
    const lines = [...targets].map((target) => {
      const mount = mountAt(container.mounts, target);
      const {
        target: _,
        subpath = mount?.volumeOptions?.subpath,
        ...ids
      } = described.find((one) => one.target === target) ?? {};
      const archives = Object.entries<string>(ids).map(
        ([role, id]) =>
          `${role}(${filesIn(done, id).flatMap(({ kind, path }) => (kind === "folder" ? [] : path || "."))})`,
      );
      const marks = [mount?.readonly && "ro", pinnedTargets(spec.annotations).includes(target) && "pinned"];
      return [`${name}:${target}`, mount?.source, subpath, ...marks, ...archives].filter(Boolean).join(" ");
    });
    return lines.concat(spec.task?.placement?.constraints ?? [], projectFilesProblem(container) ?? []);
  });
}

export const DATA: Mounts = { a: ["./data:/d"] };
export const MIXED = ["+data/conf", "data/db"];
