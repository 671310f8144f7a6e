/** The thread that runs the jobs on projects' files. Under systemd, the daemon's own mounts of volumes are read-only. */
import { parentPort } from "node:worker_threads";
import { ArchiveError } from "../../model/stacks/project-files-archive.js";
import { enterHostMountNamespace, isUnitProcess } from "../daemon-unit.js";
import { JOBS } from "./jobs.js";

if (isUnitProcess()) enterHostMountNamespace();

parentPort!.on("message", async ([name, args]: [keyof typeof JOBS, unknown[]]) => {
  try {
    parentPort!.postMessage({ result: await Reflect.apply(JOBS[name], undefined, args) });
  } catch (error) {
    const reason = (error as Error).message.replace(/\/proc\/self\/fd\/\d+\/?/g, "");
    parentPort!.postMessage({ problem: `the project's files${error instanceof ArchiveError ? "" : ":"} ${reason}` });
  }
});
