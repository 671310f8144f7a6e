/**
 * Compares the routing mesh with Docker's own: a client outside the cluster calls a published port at one node, and the
 * task runs on another. Docker's mesh needs IPVS, so all sides run on Debian's kernel in QEMU, whose clock counts one
 * nanosecond per instruction. Each side gets new hosts with the same engine, which TEST_ENGINE chooses.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { release } from "node:os";
import { join } from "node:path";
import { chosenEngine, enginePath } from "../scripts/fabric/engine-choice.js";
import { quote } from "../src/agent/shell.js";
import { inMachine, isInMachine } from "./counting-machine.js";
import { Mesh, type Rates, type Side, TRAFFIC } from "./routing-mesh/mesh.js";
import { type Figure, median, printFigures, spread } from "./table.js";

const ROUNDS = 5;
const DRIVERS = ["nftables", "ipvs"] as const;
const KINDS: readonly { readonly rate: keyof Rates; readonly what: string; readonly digits: number }[] = [
  { rate: "download", what: "one stream from the task, Gbit/s", digits: 2 },
  { rate: "upload", what: "one stream to the task, Gbit/s", digits: 2 },
  { rate: "roundTrips", what: "round trips a second", digits: 0 },
  { rate: "connections", what: "new connections a second", digits: 0 },
];

if (isInMachine) await compare();
else await boot();

async function boot(): Promise<void> {
  const missing = ["qemu-system-x86_64", "cpio", "gcc"].filter((program) => spawnSync(program, ["--version"]).error);
  if (missing.length > 0) {
    console.error(`routing-mesh: ${missing.join(", ")} not found; install qemu-system-x86, cpio, gcc and libc6-dev`);
    process.exit(2);
  }
  const source = join(import.meta.dirname, "../../bench/routing-mesh/traffic.c");
  execFileSync("gcc", ["-O2", "-Wall", "-o", TRAFFIC, source], { stdio: "inherit" });
  process.env.TEST_ENGINE ||= "trixie";
  const before = [
    `export PATH=${quote(enginePath() ?? "")} TEST_ENGINE=${chosenEngine().release}`,
    // dockerd gives containerd 15 seconds to start, which is too short to read it from the host's files as well.
    'cat "$(command -v containerd)" >/dev/null',
  ];
  await inMachine("routing-mesh", before.join("; "), "instructions, with daemons");
}

async function compare(): Promise<void> {
  const engine = execFileSync("dockerd", ["--version"], { encoding: "utf8" }).trim();
  console.log(`In QEMU, with a nanosecond for each instruction: Linux ${release()}, ${engine}\n`);
  const docker = await withMesh("docker", async (mesh) => mesh.measure(ROUNDS));
  const ours = await withMesh("tswarm", async (mesh) => {
    const byDriver = new Map<string, readonly Rates[]>();
    // IPVS comes last, because its hooks stay in a namespace that has used it.
    for (const driver of DRIVERS) {
      await mesh.useDriver(driver);
      byDriver.set(driver, mesh.measure(ROUNDS));
    }
    return byDriver;
  });
  const figures = KINDS.flatMap(({ rate, what, digits }): Figure[] => {
    const theirs = docker.map((rates) => rates[rate]);
    return [
      { what: `${what}: Docker`, value: spread(theirs, digits) },
      ...[...ours].map(([driver, rounds]) => {
        const own = rounds.map((rates) => rates[rate]);
        const beside = `${(median(own) / median(theirs)).toFixed(3)} of Docker's; target ≥ 1`;
        return { what: `${what}: ${driver}`, value: spread(own, digits), beside };
      }),
    ];
  });
  printFigures(figures);
}

async function withMesh<T>(side: Side, work: (mesh: Mesh) => Promise<T>): Promise<T> {
  const mesh = new Mesh(side);
  try {
    await mesh.begin();
    return await work(mesh);
  } finally {
    await mesh.remove();
  }
}
