/**
 * Compares the paths of routing-mesh/mesh.ts with Docker's on Debian's kernel, which also has IPVS, ESP and WireGuard.
 * It runs in QEMU, whose clock counts one nanosecond per instruction. Each side gets new hosts.
 * TEST_ENGINE and TEST_FIREWALL_BACKEND choose the engine. Usage: counted-mesh.js [SIDE…] [PATH…]
 */
import { spawnSync } from "node:child_process";
import { release } from "node:os";
import { chosenEngine, chosenFirewallBackend, enginePath } from "../scripts/fabric/engine-choice.js";
import { quote } from "../src/agent/shell.js";
import { inMachine, isInMachine } from "./counting-machine.js";
import { engineTitle } from "./engine-title.js";
import { ClusterMesh } from "./routing-mesh/cluster-mesh.js";
import { DataPlaneMesh } from "./routing-mesh/data-plane-mesh.js";
import { readEngineRules } from "./routing-mesh/engine-rules.js";
import { LEGEND, medians, ratios, TITLES } from "./routing-mesh/figures.js";
import { type Mesh, PATHS, type Path, prepareHosts } from "./routing-mesh/mesh.js";
import { buildTraffic, measure, type Rates, whileStopped } from "./routing-mesh/traffic.js";
import { type Figure, printFigures } from "./table.js";

/** The clock is nearly exact. The median drops the round that a timer of the kernel has met. */
const ROUNDS = 3;
/** "daemons" is a whole tswarm cluster. It checks the figures of "nftables", but is slow, and runs only if named. */
const SIDES = ["docker", "nftables", "ipvs", "daemons"] as const;
type Side = (typeof SIDES)[number];

/** The paths of each side, with their targets for streams / round trips / new connections. */
const TARGETS: Readonly<Record<Side, Partial<Record<Path, string>>>> = {
  docker: { remote: "", local: "", vip: "", preferring: "", ipsec: "" },
  nftables: {
    remote: "1",
    local: "1.15 / 1.25 / 1.2",
    listed: "0.97 for new connections",
    vip: "1.21 / 1.39 / 1.43",
    large: "0.95",
    preferring: "1.35 / 1.55 / 1.55",
    ipsec: "1",
    wireguard: "",
  },
  ipvs: { remote: "0.97", large: "0.95" },
  daemons: { remote: "", local: "", vip: "", preferring: "", ipsec: "", wireguard: "" },
};

/** What stands in for the paths that Docker does not have. */
const DOCKERS_PATHS: Partial<Record<Path, Path>> = { large: "remote", listed: "remote", wireguard: "ipsec" };

const words = process.argv.slice(2);
const sides = chosen(SIDES, SIDES.slice(0, -1));
const paths = chosen(PATHS, PATHS);

if (isInMachine) await compare();
else await boot();

function chosen<T extends string>(all: readonly T[], byDefault: readonly T[]): readonly T[] {
  const named = all.filter((one) => words.includes(one));
  return named.length > 0 ? named : byDefault;
}

function refuse(problem: string): never {
  console.error(`counted-mesh: ${problem}`);
  process.exit(2);
}

async function boot(): Promise<void> {
  const known: readonly string[] = [...SIDES, ...PATHS];
  const unknown = words.find((word) => !known.includes(word));
  if (unknown) refuse(`no side or path ${unknown}; there are ${known.join(", ")}`);
  const missing = ["qemu-system-x86_64", "cpio", "gcc"].filter((program) => spawnSync(program, ["--version"]).error);
  if (missing.length > 0) refuse(`${missing.join(", ")} not found; install qemu-system-x86, cpio, gcc and libc6-dev`);
  buildTraffic();
  process.env.TEST_ENGINE ||= "trixie";
  const before = [
    `export PATH=${quote(enginePath() ?? "")} TEST_ENGINE=${quote(chosenEngine().release)}`,
    `export TEST_FIREWALL_BACKEND=${chosenFirewallBackend()} TEST_IMAGE_STORE=classic`,
    `export ENGINE_RULES=${quote(await readEngineRules())}`,
    // On a full system, udev would load the module for the processor's AES instructions.
    "modprobe aesni_intel",
    // dockerd gives containerd 15 seconds to start, which is too short to read it from the host's files as well.
    'cat "$(command -v containerd)" >/dev/null',
  ];
  await inMachine("counted-mesh", before.join("; "), "instructions, with daemons", words);
}

async function compare(): Promise<void> {
  console.log(`In QEMU, with a nanosecond for each instruction: Linux ${release()}, ${engineTitle()}\n${LEGEND}\n`);
  const results = new Map<Side, ReadonlyMap<Path, readonly Rates[]>>();
  for (const side of sides) results.set(side, await measureSide(side));
  const figure = (side: Side, path: Path): Figure | [] => {
    const rounds = results.get(side)?.get(path);
    if (!rounds) return [];
    const isVariant = path === "large" || path === "listed";
    const docker = side === "docker" ? undefined : results.get("docker")?.get(DOCKERS_PATHS[path] ?? path);
    const small = isVariant ? results.get(side)?.get("remote") : undefined;
    const target = TARGETS[side][path];
    const beside = [
      docker && `${ratios(rounds, docker)} of Docker's`,
      small && `${ratios(rounds, small)} of two nodes and one open port`,
      target && `target ≥ ${target}`,
    ];
    return { what: `${TITLES[path]}: ${side}`, value: medians(rounds), beside: beside.filter(Boolean).join("; ") };
  };
  printFigures(paths.flatMap((path) => sides.flatMap((side) => figure(side, path))));
}

async function measureSide(side: Side): Promise<ReadonlyMap<Path, readonly Rates[]>> {
  const own = paths.filter((path) => path in TARGETS[side]);
  const results = new Map<Path, readonly Rates[]>();
  if (own.length === 0) return results;
  const mesh = meshOf(side, own);
  try {
    await mesh.begin();
    for (const path of own) {
      const call = await mesh.open(path);
      const rounds = whileStopped([mesh.cluster], () => measure(call, ROUNDS));
      results.set(path, rounds);
      // The machine's console is shown if a later step fails.
      console.error(`${side}, ${path}: ${medians(rounds)}`);
    }
    return results;
  } finally {
    await mesh.remove();
  }
}

function meshOf(side: Side, own: readonly Path[]): Mesh {
  const cluster = prepareHosts(`m${side.slice(0, 4)}`, own);
  if (side === "nftables" || side === "ipvs") return new DataPlaneMesh(cluster, side, process.env.ENGINE_RULES!);
  return new ClusterMesh(cluster, side === "docker" ? side : "tswarm");
}
