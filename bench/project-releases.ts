/**
 * Measures a good `tsctl up` of a project that builds one replica, beside the previous release. Each version has a
 * cluster of its own, and they take turns. Then it counts the requests that fail while one replica with a volume gets
 * good releases, restarts and broken releases. Usage: project-releases.js [ROUNDS [RELEASES]], where 0 leaves a part out
 */
import { execFileSync } from "node:child_process";
import { BUILD } from "../scripts/fabric/programs.js";
import { WATCH_MS } from "../src/cli/up/release.js";
import { PREVIOUS_RELEASE } from "../src/model/nodes/levels.js";
import { releasedBuild } from "../test/cluster/released-build.js";
import { HttpsBed } from "../test/https/bed.js";
import { KeepAliveLoad } from "../test/https/keep-alive-load.js";
import { nodeImage, nodeSite, uploadsSite } from "../test/https/projects/node-site.js";
import { Project, prepare, type Run } from "../test/https/projects/project.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { type Figure, median, printFigures, spread } from "./table.js";

const BRIEF_WATCH_MS = 1000;
const ROUNDS = Number(process.argv[2] ?? 5);
/** How many there are of each kind. */
const RELEASES = Number(process.argv[3] ?? 20);
/** They share the releases, and run side by side. */
const PROJECTS = 4;
const START_MS = 5000;
const REQUESTS_PER_SECOND = 20;

interface Side {
  readonly project: Project;
  readonly flags: readonly string[];
  readonly watchMs: number;
  /** The time of each deployment without its watch. */
  readonly seconds: number[];
}

const beds: HttpsBed[] = [];
let version = 1;
let brokenReleases = 0;

async function startBed(build: string): Promise<HttpsBed> {
  const tag = `u${beds.length}${process.pid % 10_000}`;
  const bed = await HttpsBed.start({ tag, hosts: ["host1"], engines: {}, build });
  beds.push(bed);
  await prepare(bed, nodeImage());
  return bed;
}

async function start(build: string): Promise<Project> {
  const project = new Project(await startBed(build), "shop", build);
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

async function timesOfUp(): Promise<readonly Figure[]> {
  const earlierBuild = releasedBuild();
  // A code cache fits only the Node.js that has made it, and without one the earlier version would start more slowly.
  execFileSync(process.execPath, [`${earlierBuild}/src/daemon/write-code-caches.js`]);
  const [earlier, project] = [await start(earlierBuild), await start(BUILD)];
  const plain = { flags: [], watchMs: WATCH_MS };
  // A long watch could hide other waits that run at the same time.
  const brief = { flags: ["--verify", `${BRIEF_WATCH_MS}ms`], watchMs: BRIEF_WATCH_MS };
  const sides = [plain, brief].flatMap((way) =>
    [project, earlier].map((one): Side => ({ ...way, project: one, seconds: [] })),
  );
  for (let round = 0; round < ROUNDS; round++)
    for (let turn = 0; turn < sides.length; turn++) await measure(sides[(round + turn) % sides.length]!);
  return [
    ...compared("up without flags, less its watch", sides[0]!, sides[1]!),
    ...compared("the same with a watch of 1 s", sides[2]!, sides[3]!),
  ];
}

/** Gives a project so many releases of each kind, and returns what its visitors have got. */
async function visitedReleases(site: Project, count: number): Promise<KeepAliveLoad["report"]> {
  const expect = (wanted: number, { status, output }: Run): void => {
    if (status !== wanted) throw new Error(output);
  };
  await site.begin(uploadsSite(site, ++version, START_MS), "--verify", "0s");
  const load = new KeepAliveLoad(site.bed, site.host, REQUESTS_PER_SECOND);
  for (let round = 0; round < count; round++) {
    expect(0, await site.up(uploadsSite(site, ++version, START_MS)));
    expect(0, await site.tsctl("restart"));
    expect(1, await site.up(uploadsSite(site, ++version, START_MS, ++brokenReleases % 2 ? "crash" : 500)));
  }
  await load.untilMore(REQUESTS_PER_SECOND);
  return load.stop();
}

async function failedRequests(): Promise<readonly Figure[]> {
  const bed = await startBed(BUILD);
  const reports = await Promise.all(
    Array.from({ length: Math.min(PROJECTS, RELEASES) }, (_, index) =>
      visitedReleases(new Project(bed, `photos${index}`), Math.ceil((RELEASES - index) / PROJECTS)),
    ),
  );
  for (const failure of reports.flatMap(({ failures }) => failures)) console.error(failure);
  const total = (field: "failed" | "requests"): number => reports.reduce((sum, report) => sum + report[field], 0);
  const what = `failed requests with a volume, in ${RELEASES} good releases, restarts and broken releases each`;
  return [{ what, value: `${total("failed")} of ${total("requests")}`, beside: "0" }];
}

const remove = async (): Promise<void> => void (await Promise.all(beds.map((bed) => bed.remove())));
removeOnSignal({ remove });
try {
  printFigures([...(ROUNDS > 0 ? await timesOfUp() : []), ...(RELEASES > 0 ? await failedRequests() : [])]);
} finally {
  await remove();
}
