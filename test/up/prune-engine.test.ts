/** Tests a project's folder after `tsctl down`, and the anonymous volumes of ended tasks, with the prunes of the real docker. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { expectStatus } from "../cli/run.js";
import { sharedCluster } from "../cluster/shared-cluster.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";
import { temporaryDirectory } from "../temporary-directory.js";

const withCluster = sharedCluster("upr", { hosts: ["host1"], engines: {}, timeoutMs: 300_000 });

const FILE = `
name: shop
services:
  db: { image: "127.0.0.1:1/folder:1", command: sleep 1000000, stop_signal: SIGKILL, volumes: ["./data:/data"] }
`;

test.serial("no prune at tswarm's socket deletes an anonymous volume with files, and why names it", async (t) => {
  await withCluster(t, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: ["127.0.0.1:1/files:1"] }));
    const tsctl = (words: string) => expectStatus(t, cluster.socket, words.split(" "), 0);
    const user = new DockerCliUser(t, cluster.engines.clientEnvironment("host1")).inVersion("1.41");
    const docker = (line: string) => user.docker(`--host unix://${localSockets(cluster.socket).docker} ${line}`);
    const volumes = async () => (await docker("volume ls --quiet")).split("\n").filter(Boolean);
    const why = (): string => cluster.outcome(["why", "--format", "json", "app"]).stdout;
    const flags = "--verify 0s --no-resolve-image --pull never --stop-signal SIGKILL --mount target=/data";
    const create = () => tsctl(`service create --name app ${flags} --image 127.0.0.1:1/files:1 sleep 1000000`);
    const remove = async () => {
      await tsctl("service rm app");
      await cluster.until("the containers are gone", async () => (await docker("ps --all --quiet")) === "");
    };
    await create();
    await tsctl("exec app cp /etc/hosts /data/old");
    const [old] = await volumes();
    await tsctl("service update --verify 0s --force app");
    await docker("system prune --volumes --force");
    t.true((await volumes()).includes(old!), "also if the prune removes its container first");

    await remove();
    await docker("volume prune --force");
    t.deepEqual(await volumes(), [old]);
    t.is(await tsctl("volume ls --quiet --filter dangling=true"), "");

    await create();
    await tsctl("exec app cp /etc/hosts /data/new");
    const newer = (await volumes()).find((name) => name !== old)!;
    await cluster.until("why names the old volume", () => why().includes(`source=${old}`));
    await tsctl(`service update --verify 0s --mount-add source=${old},target=/data app`);
    await cluster.until("why names the newer volume", () => why().includes(`volume inspect ${newer}`));
    await remove();
    await docker(`volume rm ${old} ${newer}`);
    t.deepEqual(await volumes(), []);
  });
});

test.serial("only a prune at the engine's own socket deletes a folder, and up notices it", async (t) => {
  await withCluster(t, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: ["127.0.0.1:1/folder:1"] }));
    const file = join(temporaryDirectory(t), "compose.yaml");
    writeFileSync(file, FILE);
    const tsctl = (words: string, status = 0) =>
      expectStatus(t, cluster.socket, words.split(" "), status, { COMPOSE_FILE: file });
    // This version of the API prunes named volumes too, in every engine.
    const user = new DockerCliUser(t, cluster.engines.clientEnvironment("host1")).inVersion("1.41");
    const prune = (socket: string) => user.docker(`--host unix://${socket} volume prune --force`);
    await tsctl("up");
    await tsctl("exec shop_db touch /data/row");
    await tsctl("down");
    await tsctl("volume create --node host1 unused");
    t.regex(await prune(localSockets(cluster.socket).docker), /Deleted Volumes:\nunused\n\n/);
    await tsctl("up");
    t.is(await tsctl("exec shop_db ls /data/row"), "/data/row\n");

    await tsctl("down");
    t.regex(await prune(cluster.engines.of("host1").socket), /shop_dir--data/);
    t.regex(oneLine(await tsctl("up", 1)), /no reachable node has volume \S+; .* --allow-empty-volumes/);
    await tsctl("up --allow-empty-volumes");
    t.notRegex(await tsctl("exec shop_db ls /data"), /row/);
  });
});
