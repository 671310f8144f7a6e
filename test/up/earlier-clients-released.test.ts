/** Runs the real tsctl 0.5.0 and 0.6.0 against a manager of this release. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { releasedBuild } from "../cluster/released-build.js";
import { testEarlierClients } from "./earlier-clients.js";

const BUILDS = { "0.5.0": releasedBuild("088627d5"), "0.6.0": releasedBuild("8e0b8e6f") };

testEarlierClients(
  ({ version, t, cluster, args }) =>
    new Promise((resolve) => {
      const words = ["--", join(BUILDS[version], "src/cli/tsctl.cjs"), "-s", cluster.socket, ...args];
      execFile(process.execPath, words, { timeout: 300_000 }, (error, stdout, stderr) => {
        t.log(`tsctl ${version}: ${stdout}${stderr}`);
        resolve(error ? stderr : undefined);
      });
    }),
);
