/**
 * Measures a good `tsctl up` of a project that builds one replica, beside the previous release. Each version has a
 * cluster of its own, and they take turns. Usage: project-releases.js [ROUNDS]
 */
import { execFileSync } from "node:child_process";
import { BUILD } from "../scripts/fabric/programs.js";
import { WATCH_MS } from "../src/cli/up/release.js";
import { PREVIOUS_RELEASE } from "../src/model/nodes/levels.js";
import { releasedBuild } from "../test/cluster/released-build.js";
import { HttpsBed } from "../test/https/bed.js";
import { nodeImage, nodeSite } from "../test/https/projects/node-site.js";
import { Project, prepare } from "../test/https/projects/project.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { type Figure, median, printFigures, spread } from "./table.js";

const BRIEF_WATCH_MS = 1000;
const ROUNDS = Number(process.argv[2] ?? 5);

interface Side {
  readonly project: Project;
  readonly flags: readonly string[];
  readonly watchMs: number;
  /** The time of each deployment without its watch. */
  readonly seconds: number[];
}

const beds: HttpsBed[] = [];
let version = 1;

async function start(build: string): Promise<Project> {
  const tag = `u${beds.length}${process.pid % 10_000}`;
  const bed = await HttpsBed.start({ tag, hosts: ["host1"], engines: {}, build });
  beds.push(bed);
  await prepare(bed, nodeImage());
  const project = new Project(bed, "shop", build);
  await project.begin(nodeSite(project, version), "--verify", "0s");
  return project;
}

async function measure({ project, flags, watchMs, seconds }: Side): Promise<void> {
  const { status, output, begunMs, endedMs } = await project.up(nodeSite(project, ++version), ...flags);
  if (status !== 0) throw new Error(output);
  seconds.push((endedMs - begunMs - watchMs) / 1000);
}

function compared(what: string, { seconds }: Side, before: Side): readonly Figure[] {
  return [
    { what: `${what}, s`, value: spread(seconds), beside: `${spread(before.seconds)} with ${PREVIOUS_RELEASE}` },
    { what: "the ratio of the medians", value: (median(seconds) / median(before.seconds)).toFixed(2), beside: "≤ 1.1" },
  ];
}

const earlierBuild = releasedBuild();
// A code cache fits only the Node.js that has made it, and without one the earlier version would start more slowly.
execFileSync(process.execPath, [`${earlierBuild}/src/daemon/write-code-caches.js`]);

const remove = async (): Promise<void> => void (await Promise.all(beds.map((bed) => bed.remove())));
removeOnSignal({ remove });
try {
  const [earlier, project] = [await start(earlierBuild), await start(BUILD)];
  const plain = { flags: [], watchMs: WATCH_MS };
  // A long watch could hide other waits that run at the same time.
  const brief = { flags: ["--verify", `${BRIEF_WATCH_MS}ms`], watchMs: BRIEF_WATCH_MS };
  const sides = [plain, brief].flatMap((way) =>
    [project, earlier].map((one): Side => ({ ...way, project: one, seconds: [] })),
  );
  for (let round = 0; round < ROUNDS; round++)
    for (let turn = 0; turn < sides.length; turn++) await measure(sides[(round + turn) % sides.length]!);
  printFigures([
    ...compared("up without flags, less its watch", sides[0]!, sides[1]!),
    ...compared("the same with a watch of 1 s", sides[2]!, sides[3]!),
  ]);
} finally {
  await remove();
}
