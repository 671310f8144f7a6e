/** A project of `tsctl up` on a node of 0.4.0, which knows no project files, and after that node's upgrade. */

import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { releasedBuild } from "../cluster/released-build.js";
import { withCluster } from "../cluster/with-cluster.js";
import { release } from "../deployments/registry-bed.js";

test("up refuses a cluster of 0.4.0, and replaces the tasks that tsctl 0.5.0 has left without files", async (t) => {
  const careless = join(releasedBuild("088627d5"), "src/cli/tsctl.cjs");
  await withCluster(t, "oc", { hosts: ["host1"], engines: {}, build: releasedBuild("9a3bfbf0") }, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: ["web:1"], ...release("open") }));
    const folder = join(cluster.directory, "site");
    mkdirSync(join(folder, "www"), { recursive: true });
    writeFileSync(join(folder, "www/index.html"), "protected\n");
    const services = { web: { image: "web:1", volumes: ["./www:/www:ro"] }, other: { image: "web:1" } };
    writeFileSync(join(folder, "compose.yaml"), JSON.stringify({ services }));
    const up = ["-f", join(folder, "compose.yaml"), "up", "--resolve-image", "never", "--verify", "0s"];
    const page = () => cluster.control(["exec", "site_web", "cat", "/www/index.html"]);
    const why = () => cluster.outcome(["why", "site_web"]).stdout.replace(/\s+/g, " ");
    const isRefused = () =>
      t.regex(oneLine(cluster.outcome(up).stderr), /nothing was changed: .*upgrade host1 first\n$/);

    isRefused();
    for (const kind of ["service", "secret", "config"]) t.is(cluster.control([kind, "ls", "-q"]), "", kind);
    t.like(spawnSync(process.execPath, ["--", careless, "-s", cluster.socket, ...up], { timeout: 300_000 }), {
      status: 0,
    });
    t.is(page(), "open\n");
    isRefused();
    t.regex(why(), /files that it should mount.*Upgrade the nodes/);

    await cluster.install("host1");
    await cluster.untilReady();
    await cluster.until("the new agent reports the task", () => /have no effect\. Run "tsctl up"/.test(why()));
    t.is(cluster.control(up), "service site_web updated\n");
    t.is(page(), "protected\n");
    t.notRegex(why(), /should mount/);
    t.is(cluster.control(up), "");
  });
});
