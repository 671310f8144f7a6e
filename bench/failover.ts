/** Measures how long requests suffer when a host, a tunnel or a task dies, whether healthy nodes are taken for dead, and what watching them costs. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { programsOf } from "../scripts/fabric/programs.js";
import type { Row, Settings } from "./failover/bed.js";
import { leaderLoss, powerLoss, powerLossAlone, taskDeath, vxlanDropped, workerLoss } from "./failover/faults.js";
import { falseAlarms, idleCost } from "./failover/healthy.js";
import { type Figure, printFigures } from "./table.js";

const ROWS: Readonly<Record<string, Row>> = {
  power: powerLoss,
  "power-no-manager": powerLossAlone,
  vxlan: vxlanDropped,
  "task-no-manager": taskDeath,
  worker: workerLoss,
  leader: leaderLoss,
  "false-alarms": falseAlarms,
  idle: idleCost,
};
const DRIVERS = ["auto", "nftables", "ipvs"];
const USAGE = `usage: npm run bench failover -- [OPTIONS]
  --rows LIST         Rows to measure, with commas (default: all): power,
                      power-no-manager, vxlan, task-no-manager, worker, leader,
                      false-alarms, idle
  --runs N            Runs of each fault, each on a new cluster (default: 5)
  --driver NAME       Load balancer: auto, nftables or ipvs (default: auto)
  --busy-seconds N    Duration of false-alarms (default: 600)
  --idle-seconds N    Duration of idle (default: 60)
  --build DIRECTORY   Measure the build directory of another version`;

const { rows, settings } = readOptions();
const figures: Figure[] = [];
for (const name of rows) {
  console.error(`measuring ${name}`);
  figures.push(...(await ROWS[name]!(settings)));
}
printFigures(figures);

function readOptions(): { readonly rows: readonly string[]; readonly settings: Settings } {
  const text = (value: string) => ({ type: "string", default: value }) as const;
  try {
    const { values } = parseArgs({
      options: {
        rows: text(Object.keys(ROWS).join()),
        runs: text("5"),
        driver: text("auto"),
        "busy-seconds": text("600"),
        "idle-seconds": text("60"),
        build: { type: "string" },
      },
    });
    const count = (flag: "runs" | "busy-seconds" | "idle-seconds") => {
      if (!/^[1-9]\d{0,5}$/.test(values[flag]))
        throw new Error(`--${flag} ${values[flag]}: not a number from 1 to 999999`);
      return Number(values[flag]);
    };
    const { driver, build } = values;
    const rows = values.rows.split(",");
    const unknown = rows.find((row) => !Object.hasOwn(ROWS, row));
    if (unknown !== undefined) throw new Error(`--rows: no row "${unknown}"`);
    if (!DRIVERS.includes(driver)) throw new Error(`--driver: no driver "${driver}"`);
    if (build !== undefined && !existsSync(programsOf(build).daemon))
      throw new Error(`--build: no tswarmd in ${build}`);
    const cluster = {
      daemonArguments: ["--load-balancer", driver],
      ...(build === undefined ? {} : { build: resolve(build) }),
    };
    return {
      rows,
      settings: {
        runs: count("runs"),
        busySeconds: count("busy-seconds"),
        idleSeconds: count("idle-seconds"),
        cluster,
      },
    };
  } catch (error) {
    console.error(`bench: ${(error as Error).message.split(". ")[0]}\n${USAGE}`);
    process.exit(2);
  }
}
