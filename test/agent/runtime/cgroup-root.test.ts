/** Tests hosts on which the topmost visible control group has processes of its own, as in a container. */
import { execFileSync } from "node:child_process";
import { rmdirSync } from "node:fs";
import { BUILD } from "../../../src/host/installation.js";
import { kernelTest } from "../../kernel/kernel-test.js";

const MODULE = `${BUILD}/src/agent/runtime/process/`;

/** A script that creates a task's cgroups with a pids limit, then prints the root's enabled controllers, the root's processes and the limit. */
const LIMIT = `
const { createCgroups, readHierarchies } = await import("${MODULE}task-cgroup.js");
const { planCgroups } = await import("${MODULE}cgroup-plan.js");
const { readFileSync } = await import("node:fs");
const fail = (reason) => { throw new Error(reason); };
const hierarchies = readHierarchies().filter(({ version }) => version === 2);
await createCgroups(planCgroups(hierarchies, "tswarm/node/task", { nanoCpus: 0, memoryBytes: 0, pids: 5 }, fail), "web.1");
const read = (name) => readFileSync(hierarchies[0].mountPoint + "/" + name, "utf8").trim();
console.log([read("cgroup.subtree_control"), read("cgroup.procs"), read("tswarm/node/task/pids.max")].join("|"));
`;

kernelTest("a limit is enforced even when the topmost cgroup contains processes", { needs: ["cgroup2-pids"] }, (t) => {
  const root = execFileSync("awk", ['$3 == "cgroup2" { print $2; exit }', "/proc/mounts"], { encoding: "utf8" }).trim();
  const box = `${root}/tswarm-box-${process.pid}`;
  const inside = `umount -a -t cgroup2 && mount -t cgroup2 none ${root} && exec "$@"`;
  const script = `echo +pids >${root}/cgroup.subtree_control && mkdir ${box} && echo $$ >${box}/cgroup.procs && exec unshare --cgroup --mount sh -c '${inside}' sh "$@"`;
  const node = [process.execPath, "--input-type=module", "-e", LIMIT];
  const said = execFileSync("sh", ["-c", script, "sh", ...node], { encoding: "utf8" });
  t.is(said, "pids||6\n");
  for (const group of ["tswarm/node/task", "tswarm/node", "tswarm", "init", ""]) rmdirSync(`${box}/${group}`);
});
