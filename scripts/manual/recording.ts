/**
 * Records README's terminal session on a real cluster: a good release, a broken one, and `net inspect`. Run it as root
 * after `npm test` has set the machine up.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "../fabric/cluster.js";
import { makeImage } from "../fabric/image.js";
import { BUILD } from "../fabric/programs.js";
import { COLUMNS, typeInTerminal } from "../fabric/terminal-session.js";
import { animatedSvg, type Still } from "./animated-svg.js";

/** Longer pauses of a command are cut to this, and frames that a reader cannot see are left out. */
const MAX_PAUSE_MS = 1200;
const MIN_FRAME_MS = 150;
const READING_MS = 8000;

const SERVE = `#!/bin/sh
[ -n "$SECRET_KEY" ] || { echo "Error: SECRET_KEY must not be empty"; exit 1; }
trap 'sleep 1; exit' TERM
httpd -f -p 0.0.0.0:80 -h /www &
wait
`;

function composeFile(secretKey: string): string {
  return `services:
  web:
    image: web:1
    environment: { SECRET_KEY: "${secretKey}" }
    deploy:
      replicas: 3
      update_config: { order: start-first }
      labels: { tswarm.http.host: shop.example.com, tswarm.http.port: "80", tswarm.http.certificate: private }
`;
}

/** @param remark what the reader is told above the command */
async function scene(cluster: Cluster, folder: string, remark: string, command: string, status = 0): Promise<Still[]> {
  const session = await typeInTerminal(cluster, "host1", folder, command);
  if (session.status !== status)
    throw new Error(`${command} ended with ${session.status}:\n${session.lines.join("\n")}`);
  const frames = [{ atMs: -MAX_PAUSE_MS, lines: [] }, ...session.frames];
  return frames.flatMap(({ atMs, lines }, at) => {
    const next = frames[at + 1];
    const durationMs = next ? Math.min(next.atMs - atMs, MAX_PAUSE_MS) : READING_MS;
    return durationMs < MIN_FRAME_MS ? [] : { lines: [`# ${remark}`, `$ ${command}`, ...lines], durationMs };
  });
}

const hosts = ["host1", "host2", "host3"];
const cluster = await Cluster.start({ tag: `rec${process.pid % 1000}`, hosts, engines: {}, ownMounts: true });
try {
  const files = { "/bin/serve": SERVE, "/www/index.html": "Welcome\n" };
  await cluster.engines.load(makeImage({ tags: ["web:1"], files, config: { Cmd: ["serve"] } }));
  const folder = join(cluster.directory, "shop");
  mkdirSync(folder);
  const engine = `DOCKER_HOST=unix://${cluster.engines.of("host1").socket}`;
  await scene(cluster, folder, "", `export ${engine}; tsctl image push web:1 && tsctl ingress enable`);
  writeFileSync(join(folder, "compose.yaml"), composeFile("example"));
  const good = await scene(cluster, folder, "A first release, on three hosts", "tsctl up");
  writeFileSync(join(folder, "compose.yaml"), composeFile(""));
  const broken = await scene(cluster, folder, "A variable was lost, so the new version crashes", "tsctl up", 1);
  const inspected = await scene(cluster, folder, "The site still works on every host", "tsctl net inspect shop_web");
  const title = "A terminal shows a good tsctl up, a broken one that is rolled back, and tsctl net inspect";
  writeFileSync(join(BUILD, "../docs/images/up.svg"), animatedSvg([...good, ...broken, ...inspected], COLUMNS, title));
  for (const stills of [good, broken, inspected]) console.log(`${stills.at(-1)!.lines.join("\n")}\n`);
} finally {
  await cluster.remove();
}
