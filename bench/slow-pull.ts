/** The downtime of a one-replica stop-first update whose pull is slow, on one node whose host-mode port and CPUs the old task holds. */
import { randomBytes } from "node:crypto";
import { cpus } from "node:os";
import { RequestStream } from "../scripts/demo/request-stream.js";
import { RegistryCluster } from "../scripts/fabric/registry-cluster.js";
import { printFigures, spread } from "./table.js";

/** The arguments of this program set other numbers. */
const UPDATES = Number(process.argv[2] ?? 3);
const PULL_SECONDS = Number(process.argv[3] ?? 20);
const BYTES_PER_SECOND = 500_000;
const TARGET_SECONDS = 2;
const PORT = 8080;
const REQUEST_PAUSE_MS = 10;

const bed = await RegistryCluster.start({ tag: `sp${process.pid % 10_000}`, hosts: ["host1"], clients: ["client"] });
const { cluster, registry } = bed;

async function push(version: number): Promise<string> {
  const files = { "/www/index.html": `v${version}\n`, "/ballast": randomBytes(PULL_SECONDS * BYTES_PER_SECOND) };
  await registry.push(`app:${version}`, {
    files,
    config: { Cmd: ["sh", "-c", "trap exit TERM; httpd -f -h /www & wait"] },
  });
  return registry.image(`app:${version}`);
}

/** Updates the service while a client asks it, and measures the longest time between two answers. */
async function update(image: string): Promise<{ readonly gapMs: number; readonly tookMs: number }> {
  const requests = new RequestStream(
    cluster,
    "client",
    `http://${cluster.host("host1").address}:${PORT}/`,
    REQUEST_PAUSE_MS,
  );
  await cluster.until("the service answers", () => requests.results.length > requests.failed.length);
  const begunMs = performance.now();
  await cluster.controlMeanwhile(["service", "update", "--image", image, "app"]);
  const tookMs = performance.now() - begunMs;
  await requests.stop();
  if (requests.results.at(-1)!.error !== undefined) throw new Error("the new task does not answer");
  const times = requests.results.filter(({ error }) => error === undefined).map(({ ended }) => ended);
  return { gapMs: Math.max(...times.slice(1).map((atMs, at) => atMs - times[at]!)), tookMs };
}

try {
  const images: string[] = [];
  while (images.length <= UPDATES) images.push(await push(images.length));
  const holds = ["--publish", `mode=host,published=${PORT},target=80`, "--reserve-cpu", String(cpus().length)];
  await cluster.controlMeanwhile(["service", "create", "--name", "app", ...holds, "--image", images.shift()!]);
  await registry.serve(BYTES_PER_SECOND);
  const updates: Awaited<ReturnType<typeof update>>[] = [];
  for (const image of images) updates.push(await update(image));
  printFigures([
    {
      what: `longest time without an answer, with a pull of ${PULL_SECONDS} s`,
      value: `${spread(updates.map(({ gapMs }) => gapMs / 1000))} s`,
      beside: `target: ${TARGET_SECONDS} s`,
    },
    {
      what: "tsctl service update",
      value: `${spread(updates.map(({ tookMs }) => tookMs / 1000))} s`,
      beside: "with 5 s of monitoring",
    },
  ]);
} finally {
  await bed.remove();
}
