/** A container that serves a volume and keeps changing 1 % of its files, and the outage that its clients see. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { connectTcp, openNamespace } from "../../netns/index.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";

const IMAGE = "bench:1";
const PORT = 8080;
const FILE_BYTES = 1_000_000;
const LOOK_MS = 50;
const REQUEST_TIMEOUT_MS = 1000;

/** Creates the volume "data" on host1, with one file for each megabyte, and the service "db". */
export async function serveChangingVolume(cluster: Cluster, megabytes: number): Promise<void> {
  await cluster.engines.load(makeImage({ tags: [IMAGE] }));
  cluster.control(["volume", "create", "--node", "host1", "data"]);
  const folder = dataOn(cluster, "host1");
  for (let file = 0; file < megabytes; file++) writeFileSync(join(folder, String(file)), randomBytes(FILE_BYTES));
  writeFileSync(join(folder, "index.html"), "served");
  cluster.run("host1", ["sync", "-f", folder]);
  // It rewrites a page in every hundredth file each second.
  const script = `httpd -p 80 -h /data; trap exit TERM
    while :; do
      for n in $(seq 0 100 ${megabytes - 1}); do dd if=/dev/urandom of=/data/$n bs=8k count=1 conv=notrunc 2>/dev/null; done
      sleep 1 & wait $!
    done`;
  cluster.control([
    ...["service", "create", "--name", "db", "--mount", "source=data,target=/data", "--publish", `${PORT}:80`],
    ...["--no-resolve-image", "--pull", "never", "--image", IMAGE, "--", "sh", "-c", script],
  ]);
}

export function dataOn(cluster: Cluster, host: string): string {
  const docker = ["docker", "--host", `unix://${cluster.engines.of(host).socket}`];
  return cluster.run(host, [...docker, "volume", "inspect", "--format={{.Mountpoint}}", "data"]).trim();
}

/** Sends requests to the published port, until the signal is aborted and one more is answered. @returns the longest time without an answer */
export async function longestOutageMs(cluster: Cluster, over: AbortSignal): Promise<number> {
  const namespace = openNamespace(cluster.host("client").namespace);
  let answeredMs = performance.now();
  let longestMs = 0;
  let isOver = false;
  while (!isOver && performance.now() - answeredMs < 60_000) {
    const isLast = over.aborted;
    const socket = connectTcp(namespace, { address: cluster.host("host1").address, port: PORT });
    socket.setTimeout(REQUEST_TIMEOUT_MS, () => socket.destroy()).on("error", () => socket.destroy());
    socket.once("connect", () => socket.write("GET / HTTP/1.0\r\n\r\n"));
    socket.once("data", () => {
      longestMs = Math.max(longestMs, performance.now() - answeredMs);
      answeredMs = performance.now();
      isOver ||= isLast;
    });
    await pause(LOOK_MS);
  }
  namespace[Symbol.dispose]();
  return isOver ? longestMs : Number.POSITIVE_INFINITY;
}
