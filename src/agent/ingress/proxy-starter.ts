/** `proxy-starter.js RUN_FOLDER` is the command of the proxy's systemd unit: the agent's sandbox forbids it to change users and to create PID namespaces. */
import { appendFileSync } from "node:fs";
import { ProxyFolder } from "./proxy-folder.js";
import { spawnProxy } from "./proxy-spawn.js";

const folder = new ProxyFolder(process.argv[2]!);
const launch = folder.launch()!;

spawnProxy(folder, launch).catch((error: Error) => {
  appendFileSync(launch.output, `${error.message}\n`);
  process.exitCode = 1;
});
