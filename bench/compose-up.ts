/** From an edited file of configuration until the new task answers, beside `docker compose up --force-recreate`. */
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { DeveloperCluster } from "../scripts/fabric/developer-cluster.js";
import { dockerToolsEnvironment } from "../scripts/fabric/docker-tools.js";
import { makeImage } from "../scripts/fabric/image.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { printFigures, spread } from "./table.js";
import { pairs } from "./traffic.js";

const PAIRS = Number(process.argv[2] ?? 10);
/** The server reads its file only when it starts, so the old container cannot give the new answer. */
const FILE = `
services:
  web:
    image: base:1
    command: [sh, -c, "trap exit TERM; cp /site.conf /tmp/index.html; httpd -f -h /tmp & wait"]
    restart: always
    ports: ["8080:80"]
    volumes: ["./site.conf:/site.conf:ro"]
  other:
    image: base:1
    command: [sh, -c, "trap exit TERM; sleep 100000 & wait"]
    restart: always
`;
/** Prints when it first gets the wanted answer. Requests overlap, since a dropped one would take a second. */
const PROBE = `
const [url, wanted] = process.argv.slice(1);
const read = (body) => String(body) === wanted && process.stdout.write(String(Date.now()), () => process.exit());
setInterval(() => http.get(url, (answer) => answer.on("data", read)).on("error", () => {}), 20);
setTimeout(() => process.exit(1), 60_000);
console.error("ready");`;

const bed = await DeveloperCluster.start({ tag: `cu${process.pid % 10_000}`, hosts: ["host1"], timeoutMs: 120_000 });
const { cluster } = bed;
const keepOnSignal = removeOnSignal(cluster);
let edits = 0;

async function untilAnswerMs(command: string, address: string): Promise<number> {
  const content = `edit ${++edits}`;
  const probe = bed.start([process.execPath, "-e", PROBE, `http://${address}:8080/`, content]);
  await once(probe.stderr!, "data");
  bed.write({ "site.conf": content });
  const startedMs = Date.now();
  const [answered] = await Promise.all([text(probe.stdout!), bed.succeed(command)]).finally(() => probe.kill());
  if (answered === "") throw new Error(`no new answer after ${command}`);
  return Number(answered) - startedMs;
}

try {
  await cluster.engines.of("host1").load(makeImage({ tags: ["base:1"] }));
  bed.env = { ...bed.env, ...dockerToolsEnvironment(bed.engine.socket, bed.env.HOME!) };
  bed.write({ "compose.yaml": FILE, "site.conf": "first" });
  await bed.succeed("docker compose up -d");
  await bed.succeed("tsctl up");
  const { first, second, percent } = await pairs(
    PAIRS,
    () => untilAnswerMs("tsctl up", cluster.host("host1").address),
    () => untilAnswerMs("docker compose up -d --force-recreate web", "127.0.0.1"),
  );
  printFigures([
    { what: "edit → new answer, ms", value: spread(first, 0), beside: `Compose: ${spread(second, 0)}` },
    { what: "% of Compose", value: spread(percent, 0), beside: "target ≤ 150" },
  ]);
} finally {
  keepOnSignal();
  await cluster.remove();
}
