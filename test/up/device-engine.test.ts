/** A service whose data is on one node, and whose device only another node allows. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { expectStatus } from "../cli/run.js";
import { sharedCluster } from "../cluster/shared-cluster.js";

const withCluster = sharedCluster("dv", { hosts: ["host1", "host2"], engines: {}, timeoutMs: 400_000 });

test.serial("up names the node of the data and what it does not allow, and its advice works", async (t) => {
  await withCluster(t, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: ["stick:1"] }));
    const file = join(cluster.directory, "shop/compose.yaml");
    mkdirSync(join(cluster.directory, "shop/seed"), { recursive: true });
    writeFileSync(Buffer.from(join(cluster.directory, "shop/seed/caf\xe9"), "latin1"), "seed");
    const run = (words: string[], status = 0) => expectStatus(t, cluster.socket, words, status, { COMPOSE_FILE: file });
    const up = (more: object, status = 0) => {
      const command = ["sh", "-c", "trap 'exit 0' TERM; sleep 1000 & wait"];
      const db = { image: "stick:1", command, volumes: ["./seed:/data"], ...more };
      writeFileSync(file, JSON.stringify({ services: { db } }));
      return run("up --resolve-image never --verify 0s --allow-privileges --follow seed".split(" "), status);
    };
    await run("node update --availability pause host2".split(" "));
    await up({});
    await run("node update --availability active host2".split(" "));
    await cluster.stopDaemon("host2");
    await cluster.startDaemon("host2", "--allow", "devices", "--allow", "privileged");
    await cluster.until("host2 reports its devices", async () =>
      /tswarm\.devices=/.test(await run(["node", "inspect", "host2"])),
    );

    const needs = { devices: ["/dev/full:/dev/stick"] };
    const refusal = await up(needs, 1);
    t.regex(oneLine(refusal), /on node host1, which does not allow devices; .*--allow devices/);
    await run(/"tsctl (volume move [^"]+)"/.exec(refusal)![1]!.split(" "));
    await up(needs);
    t.is(await run(["exec", "db", "sh", "-c", "test -c /dev/stick && cat /data/caf$(printf '\\351')"]), "seed");
  });
});
