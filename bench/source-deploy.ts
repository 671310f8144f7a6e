/** What `stack deploy --build` sends for a changed layer of 1 MB in a large image, and how long after the build it runs on three nodes. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { DeveloperCluster } from "../scripts/fabric/developer-cluster.js";
import { askEngine } from "../scripts/fabric/engine-api.js";
import { makeImage } from "../scripts/fabric/image.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { printFigures, spread } from "./table.js";

/** The arguments of this program set other numbers. */
const UPDATES = Number(process.argv[2] ?? 3);
const IMAGE_MB = Number(process.argv[3] ?? 500);
const HOSTS = ["host1", "host2", "host3"];
const DEPLOY = "tsctl stack deploy --build --verify 1s -c compose.yaml shop";

const bed = await DeveloperCluster.start({ tag: `sd${process.pid % 10_000}`, hosts: HOSTS, timeoutMs: 120_000 });
const { cluster } = bed;
const keepOnSignal = removeOnSignal(cluster);

/** Returns all that the developer's machine has sent over its network. */
async function sentBytes(): Promise<number> {
  const links: { stats64: { tx: { bytes: number } } }[] = JSON.parse(
    (await bed.succeed("ip -json -stats link")).stdout,
  );
  return links.reduce((sum, { stats64 }) => sum + stats64.tx.bytes, 0);
}

async function startedMs(host: string): Promise<number> {
  const ask = async (path: string) => JSON.parse(await askEngine(cluster.engines.of(host).socket, "GET", path));
  const [{ Id }] = await ask("/containers/json");
  return Date.parse((await ask(`/containers/${Id}/json`)).State.StartedAt);
}

async function update() {
  bed.write({ change: randomBytes(1e6) });
  const before = await sentBytes();
  const child = bed.start(`${DEPLOY} -s ${cluster.remoteAddress("host1")} --certificate ../me.pem`.split(" "));
  const lines: { readonly text: string; readonly atMs: number }[] = [];
  child.stderr!.on("data", (chunk) => {
    for (const text of String(chunk).trimEnd().split("\n")) lines.push({ text, atMs: Date.now() });
  });
  if ((await once(child, "close"))[0] !== 0) throw new Error(lines.map(({ text }) => text).join("\n"));
  const indexOf = (step: string) => lines.findIndex(({ text }) => text.endsWith(`: ${step}`));
  // The build ends with docker's last line.
  const builtMs = lines[indexOf("exporting") - 1]!.atMs;
  return {
    megabytes: ((await sentBytes()) - before) / 1e6,
    exportSeconds: (lines[indexOf("sending")]!.atMs - builtMs) / 1000,
    seconds: (Math.max(...(await Promise.all(HOSTS.map(startedMs)))) - builtMs) / 1000,
  };
}

try {
  await bed.engine.load(makeImage({ tags: ["large:1"], files: { "/large": randomBytes(IMAGE_MB * 1e6) } }));
  bed.write({
    "compose.yaml": "services: { web: { build: ., deploy: { replicas: 3 } } }",
    Dockerfile: 'FROM large:1\nCMD ["sh", "-c", "trap exit TERM; sleep 100000 & wait"]\nCOPY change /\n',
    change: "",
  });
  await bed.succeed(DEPLOY);
  await bed.succeed("tsctl cluster client-certificate --output ../me.pem me");
  const updates: Awaited<ReturnType<typeof update>>[] = [];
  while (updates.length < UPDATES) updates.push(await update());
  const all = (key: keyof (typeof updates)[number]) => spread(updates.map((one) => one[key]));
  printFigures([
    { what: `sent for 1 MB of ${IMAGE_MB} MB`, value: `${all("megabytes")} MB`, beside: "target: 2 MB" },
    { what: "from the build until it runs on three nodes", value: `${all("seconds")} s`, beside: "target: 10 s" },
    { what: "of that, until the first byte is sent", value: `${all("exportSeconds")} s`, beside: "docker save" },
  ]);
} finally {
  keepOnSignal();
  await cluster.remove();
}
