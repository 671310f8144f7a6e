/**
 * Makes ordinary mistakes on a real cluster, in a terminal of 80 columns, and compares what tsctl says with the
 * transcripts in `failures`. `WRITE_TRANSCRIPTS=1` writes them again: read the difference as a newcomer would. Needs root.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { demoImages } from "../../scripts/demo/workload.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { COLUMNS, typeInTerminal } from "../../scripts/fabric/terminal-session.js";
import { STEADY_LEADER } from "../cluster/with-cluster.js";
import { PROJECT } from "../sources.js";
import { readTranscript, type Step, transcriptText } from "./transcript.js";

const FOLDER = join(PROJECT, "test/transcripts/failures");
const HOST = "host1";

let cluster: Cluster;

test.before(async (t) => {
  t.timeout(600_000);
  const tag = `tr${process.pid % 10_000}`;
  cluster = await Cluster.start({
    tag,
    hosts: [HOST],
    clients: ["client"],
    engines: {},
    ownMounts: true,
    daemonArguments: STEADY_LEADER,
  });
  for (const image of demoImages()) await cluster.engines.load(image);
  const unusedCa = `https://${cluster.host("client").address}/`;
  cluster.control(["ingress", "enable", "--email", "admin@shop.test", "--acme-directory", unusedCa]);
});

test.after.always(() => cluster?.remove());

for (const file of readdirSync(FOLDER).sort()) {
  test.serial(basename(file, ".txt").replaceAll("-", " "), async (t) => {
    t.timeout(300_000);
    const expected = readFileSync(join(FOLDER, file), "utf8");
    const folder = join(cluster.directory, basename(file, ".txt"));
    mkdirSync(folder);
    const played: Step[] = [];
    for (const step of readTranscript(expected)) played.push(await play(t, step, folder));
    if (process.env.WRITE_TRANSCRIPTS) writeFileSync(join(FOLDER, file), transcriptText(played));
    else t.is(transcriptText(played), expected);
  });
}

async function play(t: ExecutionContext, step: Step, folder: string): Promise<Step> {
  if (step.kind === "file") {
    writeFileSync(join(folder, step.subject), `${step.lines.join("\n")}\n`);
    return step;
  }
  const { status, lines } = await typeInTerminal(cluster, HOST, folder, step.subject);
  if (step.kind === "given") {
    t.is(status, 0, lines.join("\n"));
    return step;
  }
  const tooWide = lines.filter((line) => line.length > COLUMNS);
  t.deepEqual(tooWide, []);
  return { ...step, lines: [...withoutProgress(lines).map(withoutChance), `[${status}]`] };
}

/** What precedes the last error depends on the moment at which tsctl has looked, and becomes one line. */
function withoutProgress(lines: readonly string[]): readonly string[] {
  const errorAt = lines.findLastIndex((line) => /^tsctl: (?!warning: )/.test(line));
  return errorAt <= 0 ? lines : ["…", ...lines.slice(errorAt)];
}

/**
 * The ID of an object is random, and a busy machine may count one more attempt. What replaces them is as long, so that
 * lines break where they do for users.
 */
function withoutChance(line: string): string {
  return line.replace(/\b[a-z0-9]{25}\b/g, "x".repeat(25)).replace(/failed \d times/, "failed N times");
}
