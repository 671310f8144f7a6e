/**
 * Creates V8's code caches by running each program once with a command line that does nothing. The build and each installation run this, because a
 * cache fits only the Node.js version and options that made it.
 */
import { spawnSync } from "node:child_process";
import { BUILD, bundlePath, DAEMON_NODE_OPTIONS } from "../host/installation.js";
import { MANAGER_NODE_OPTIONS } from "./manager/manager-process.js";

const RUNS = [
  { name: "tsctl", options: [], args: ["--socket", `${BUILD}/none.sock`, "node", "ls"] },
  { name: "tswarmd", options: DAEMON_NODE_OPTIONS, args: ["--version"] },
  { name: "manager", options: MANAGER_NODE_OPTIONS, args: [] },
];

// The manager's user and all users of tsctl read the caches.
process.umask(0o022);
for (const { name, options, args } of RUNS) {
  const code = `require(${JSON.stringify(bundlePath("start"))}).runBundle("${name}", true)`;
  spawnSync(process.execPath, [...options, "--eval", code, "--", name, ...args], { env: {}, timeout: 60_000 });
}
