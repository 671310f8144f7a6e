/** Tests how the tasks of a node that leaves its cluster end. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { withCluster } from "./with-cluster.js";

const IMAGE = "127.0.0.1:1/leave:1";

test.serial("leave gives processes and containers their stop signal and grace period", async (t) => {
  await withCluster(t, "lv", { hosts: ["host1"], engines: {} }, async (cluster) => {
    const { directory } = cluster;
    await cluster.engines.load(makeImage({ tags: [IMAGE] }));
    const runtimes = {
      process: [],
      container: ["--image", IMAGE, "--mount", `type=bind,src=${directory},dst=${directory}`],
    };
    for (const [name, flags] of Object.entries(runtimes)) {
      const file = join(directory, name);
      const script = `trap 'sleep 1; echo saved >${file}; exit' USR1; : >${file}; while :; do sleep 0.1; done`;
      const stop = ["--stop-signal", "SIGUSR1", "--stop-grace-period", "60s"];
      cluster.control(["service", "create", "--detach", "--name", name, ...stop, ...flags, "--", "sh", "-c", script]);
      await cluster.until(`the ${name} runs`, () => existsSync(file));
    }
    cluster.control(["leave", "--force"]);
    for (const name of Object.keys(runtimes)) t.is(readFileSync(join(directory, name), "utf8"), "saved\n", name);
  });
});
