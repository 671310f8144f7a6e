/** Runs the previous release's tsctl in a pipeline, whose certificate no longer sees values. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { containerOf } from "../../src/model/workload.js";
import { composeFile, plantedProject } from "../cli/planted-project.js";
import { releasedBuild } from "../cluster/released-build.js";

const image = (digit: number): string => `registry.test/app@sha256:${String(digit).repeat(64)}`;

test("the previous tsctl changes images, keeps all values, and reports no change of them", async (t) => {
  t.timeout(900_000);
  const program = join(releasedBuild(), "src/cli/tsctl.cjs");
  const { cluster, file, succeed } = await plantedProject(t);
  const certificate = join(cluster.dir, "ci.pem");
  await succeed(`cluster client-certificate --stack shop -o ${certificate} ci`);
  const pipeline = async (line: string): Promise<string> => {
    const connection = ["-s", `127.0.0.1:${cluster.manager.remotePort}`, "--certificate", certificate];
    const options = { cwd: dirname(file), env: { HOME: cluster.dir } };
    const said = await promisify(execFile)(process.execPath, [program, ...connection, ...line.split(" ")], options);
    t.notRegex(said.stdout + said.stderr, /planted/, line);
    return said.stderr;
  };
  const containers = () =>
    ["shop_web", "shop_cache"].map((name) =>
      containerOf(cluster.manager.store.view((read) => read.find("service", "name", name))[0]!.spec!.task),
    );
  const [web, cache] = containers();
  const up = "up --images-only --verify 0s --timeout 100s";

  writeFileSync(file, composeFile("planted2"));
  const unchanged = await pipeline(up);
  t.regex(unchanged, /nothing to change/);
  // No form of a step's command passes for every command there.
  t.deepEqual(unchanged.match(/(?<=in your files: ).*/g), ["pre_start[0] command of shop_web"]);

  writeFileSync(file, composeFile("planted2", image(1)));
  await pipeline(up);
  await pipeline(`service update --verify 0s --image ${image(2)} shop_cache`);
  await pipeline("service inspect shop_web");
  t.deepEqual(containers(), [
    { ...web!, image: image(1) },
    { ...cache!, image: image(2) },
  ]);
});
