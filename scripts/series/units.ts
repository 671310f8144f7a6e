/** Divides all series into the units of `npm run all`: calls of the project's commands, nearly all shorter than 40 minutes. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { WALKTHROUGHS } from "../../test/guides/walkthroughs/all.js";
import { debianKernelSuites, kernelSuites } from "../bed/kernel-suites.js";
import { filesOf, parseOptions } from "../engines/options.js";
import { nameOf, pathOf, select } from "./select.js";

export interface Unit {
  /** The series, the file and the part, such as "soak/cluster/database/0-19". */
  readonly name: string;
  /** A script of package.json, and its arguments. */
  readonly script: readonly string[];
  readonly variables?: Readonly<Record<string, string>>;
  /** What to expect until a run has measured it. */
  readonly minutes: number;
  /** When it is stopped, if that is later than a part ends. */
  readonly limitMinutes?: number;
  /** Why it is never run. */
  readonly leftOut?: string;
}

/** For a file without a measured time: the mean of the measured files of the soak. */
const FILE_MINUTES = 3;
const PART_MINUTES = 20;
/** The parts of `npm run crash`, which together have its default size. */
const CRASH_PARTS = 10;
const GUIDES_IN_PART = 8;
const EMULATION = "it needs hours of emulation";

export function allUnits(project: string): readonly Unit[] {
  const seconds = measuredSeconds(project);
  return estimatedUnits(project).map((unit) => ({ ...unit, minutes: (seconds[unit.name] ?? unit.minutes * 60) / 60 }));
}

/**
 * Returns the times of units on two cores, up to five side by side. This prints those of your own runs:
 * `jq -sS 'map(select(.failure == null) | {(.unit): .seconds}) | add' .git/series/results.jsonl`
 */
export function measuredSeconds(project: string): Readonly<Record<string, number>> {
  return JSON.parse(readFileSync(join(project, "scripts/series/seconds.json"), "utf8"));
}

function estimatedUnits(project: string): readonly Unit[] {
  return [
    { name: "test", script: ["test"], minutes: 25 },
    { name: "promises", script: ["test:promises"], minutes: 30 },
    ...filesOfSeries("soak").flatMap(dividedSoak),
    ...filesOfSeries("replication").flatMap((unit) => divided(unit, "REPLICATION_SEEDS", ranges(0, 50, 5))),
    ...filesOfSeries("life").map((unit) => ({ ...unit, minutes: 70, limitMinutes: 120 })),
    ...kernelSuites(project).map((path) => ({
      name: `kernels/${nameOf(path)}`,
      script: ["kernels", path],
      minutes: FILE_MINUTES,
    })),
    ...Array.from({ length: CRASH_PARTS }, (_, part) => ({
      name: `crash/${part + 1}`,
      script: ["crash"],
      // Each kill of the data plane takes the next seed.
      variables: { SEED: String(1 + part * 100), CRASHES: "100", SEQUENCES: "50" },
      minutes: PART_MINUTES,
    })),
    ...filesOfSeries("systems").flatMap((unit) => dividedSystems(unit, project)),
    ...engineUnits(project),
    { name: "nodes/26", script: ["nodes", "26"], minutes: 25 },
  ];
}

function filesOfSeries(series: "soak" | "replication" | "life" | "systems"): readonly Unit[] {
  const { names, leftOut } = select(series);
  const unitOf = (name: string): Unit => ({
    name: name.startsWith(`${series}/`) ? name : `${series}/${name}`,
    script: [series, pathOf(name)],
    minutes: FILE_MINUTES,
  });
  return [
    ...names.map(unitOf),
    ...leftOut.flatMap(({ names, reason }) => names.map((name) => ({ ...unitOf(name), leftOut: reason }))),
  ];
}

function dividedSoak(unit: Unit): readonly Unit[] {
  switch (unit.name) {
    case "soak/cluster/database":
      return divided(unit, "DATABASE_SEEDS", ranges(0, 200, 20));
    case "soak/simulation-deployments/many-seeds":
      return divided(unit, "STORY_SEEDS", ranges(1, 2000, 500));
    case "soak/simulation-deployments/projects/many-seeds":
      return divided(unit, "PROJECT_SEEDS", ranges(1, 2000, 1000));
    case "soak/guides/guides":
      return dividedGuides(unit);
    // They watch memory grow, so they cannot be divided.
    case "soak/cluster/service-updates":
    case "soak/cluster/task-churn":
      return [{ ...unit, limitMinutes: 65 }];
    default:
      return [unit];
  }
}

/** Booting the machines takes longer than following a guide, so several guides share them. */
function dividedGuides(unit: Unit): readonly Unit[] {
  const guides = Object.keys(WALKTHROUGHS);
  return Array.from({ length: Math.ceil(guides.length / GUIDES_IN_PART) }, (_, part) => ({
    ...unit,
    name: `${unit.name}/${part + 1}`,
    variables: { GUIDES: guides.slice(part * GUIDES_IN_PART, (part + 1) * GUIDES_IN_PART).join(",") },
    minutes: PART_MINUTES,
  }));
}

function dividedSystems(unit: Unit, project: string): readonly Unit[] {
  if (unit.name === "systems/ipv6-hosts") return [{ ...unit, leftOut: EMULATION }];
  // Its tests share one machine, which boots seven times.
  if (unit.name === "systems/life") return [{ ...unit, minutes: 70, limitMinutes: 120 }];
  if (unit.name === "systems/debian-kernel") return divided(unit, "KERNEL_SUITES", debianKernelSuites(project));
  return [{ ...unit, minutes: PART_MINUTES }];
}

function divided(unit: Unit, variable: string, values: readonly string[]): readonly Unit[] {
  return values.map((value) => ({
    ...unit,
    name: `${unit.name}/${nameOf(value)}`,
    variables: { [variable]: value },
    minutes: PART_MINUTES,
  }));
}

/** Returns "0-4", "5-9" and so on. */
function ranges(first: number, seeds: number, size: number): readonly string[] {
  return Array.from({ length: seeds / size }, (_, part) => `${first + part * size}-${first + (part + 1) * size - 1}`);
}

function engineUnits(project: string): readonly Unit[] {
  const options = parseOptions([], project)!;
  return options.combinations.flatMap((combination): readonly Unit[] => {
    const { release, store, kernel } = combination;
    const script = ["engines", "--engine", release, "--store", store, "--kernel", kernel];
    if (kernel === "debian") {
      return [{ name: "engines/debian-kernel", script, minutes: 0, leftOut: EMULATION }];
    }
    // `npm test` and the soak run the same files on this engine, which is the machine's.
    if (release === "bookworm") return [];
    return filesOf(combination, options).map((path) => ({
      name: `engines/${release}-${store}/${nameOf(path)}`,
      script: [...script, path],
      minutes: FILE_MINUTES,
    }));
  });
}
