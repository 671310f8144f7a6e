/** The files of a project as the containers of a real engine see them. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { shareNamespaceFolder } from "../../netns/mount-point.js";
import { until } from "../../scripts/fabric/poll.js";
import { STAGES, stagePath } from "../../src/agent/project-files/stage.js";
import { removeStage } from "../../src/agent/project-files/task-files.js";
import type { Payloads } from "../../src/agent/runtime/contract.js";
import type { DockerExecutor } from "../../src/agent/runtime/docker/docker-executor.js";
import type { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount, Mount_Type as MountType } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { type ProjectMount, projectFilesLabel } from "../../src/model/stacks/project-files.js";
import { packFiles } from "../../src/model/stacks/project-files-archive.js";
import { EngineBed } from "../agent/runtime/engine-bed.js";
import { filesOf, partReference, type Tree } from "./node-files.js";

const never = new AbortController().signal;
const ARCHIVES: Readonly<Record<string, Tree>> = {
  tools: { "bin/hello": "#!/bin/sh\necho hello", hi: "->bin/hello" },
  one: { "": "one" },
  two: { "": "two" },
  site: { index: "site" },
};
const PAYLOADS: Payloads = {
  secret: (id) => packFiles(filesOf(ARCHIVES[id]!))[0]!.data,
  config: () => undefined,
  isComplete: () => true,
};

let bed: EngineBed;
let agent: DockerExecutor;
test.before(async (t) => {
  t.timeout(300_000);
  // Unlike a daemon, this process is not in the engine's mount namespace.
  shareNamespaceFolder(STAGES);
  bed = await EngineBed.start();
  agent = bed.agent();
});
test.after.always(async () => {
  await agent?.clear(60_000);
  await bed?.remove();
  execFileSync("mount", ["--make-rprivate", STAGES]);
  execFileSync("umount", ["--lazy", STAGES]);
});

function taskWith(entries: readonly ProjectMount[], mounts: readonly Mount[], user = ""): Task {
  const secrets = Object.keys(ARCHIVES).map((id) => partReference(id, id));
  return bed.task({ labels: projectFilesLabel(entries), secrets, mounts, user });
}

function volume(source: string, target: string, subpath = ""): Mount {
  return Mount.fromPartial({ type: MountType.VOLUME, source, target, volumeOptions: { nocopy: true, subpath } });
}

async function run(task: Task) {
  const controller = agent.controller(task, PAYLOADS);
  await controller.prepare(never, () => {});
  const { containerId, conflicts } = await controller.start(bed.sandbox);
  return { controller, conflicts, sh: (script: string) => bed.docker("exec", containerId!, "sh", "-c", script) };
}

test.serial("a named user runs read-only files and writes to the volume below them, after a reboot too", async (t) => {
  t.timeout(300_000);
  const entries = [
    { target: "/app", readOnly: "tools" },
    { target: "/app/etc/name", readOnly: "one" },
    { target: "/app/data", once: "site" },
  ];
  const task = taskWith(entries, [volume("below", "/app/data")], "nobody");
  await agent.controller(task, PAYLOADS).prepare(never, () => {});
  await removeStage(task.id);
  const { sh, controller } = await run(task);
  t.is(sh("/app/hi; stat -c '%a %U' /app/bin/hello; cat /app/etc/name"), "hello\n700 nobody\none");
  t.is(sh("cd /app/data; echo s >>index; touch new; cat index; ls"), "sites\nindex\nnew");
  t.regex(sh("touch /app/x 2>&1; ls -a / | grep tswarm; true"), /Read-only file system$/);
  await controller.terminate();
  await until("the stage is gone", () => !existsSync(stagePath(task.id)));
});

test.serial("parts of a volume are shared, keep it in use, and never lead out of it", async (t) => {
  t.timeout(300_000);
  const parts = (follow: string): Task =>
    taskWith(
      [{ target: "/conf", follow }, { target: "/www" }],
      [volume("shared", "/conf", "etc/conf"), volume("shared", "/www", "www")],
    );
  const first = await run(parts("one"));
  t.throws(() => bed.docker("volume", "rm", "shared"), { message: /in use/ });
  first.sh("echo ' more' >>/conf; echo page >/www/page");
  await first.controller.remove();
  t.deepEqual((await run(parts("two"))).conflicts, ["/conf"]);
  const whole = await run(taskWith([{ target: "/all" }], [volume("shared", "/all")]));
  t.is(whole.sh("cat /all/etc/conf /all/www/page"), "one more\npage");
  whole.sh(`mv /all/www /all/old; ln -s ${bed.folder} /all/www`);
  await t.throwsAsync(run(parts("two")), { message: /www is missing, or is a link that points outside its volume/ });
  whole.sh("ln -sfn old /all/www");
  t.is((await run(parts("two"))).sh("cat /www/page"), "page");
});

test.serial(
  "a file in a directory of the host keeps what was written, whatever archive 0.5.0 has given it",
  async (t) => {
    t.timeout(300_000);
    const source = mkdtempSync(join(tmpdir(), "tswarm-project-"));
    t.teardown(() => rmSync(source, { recursive: true }));
    const mounts = [Mount.fromPartial({ type: MountType.BIND, source, target: "/conf" })];
    writeFileSync(join(source, "conf"), "own");
    let written = "own";
    for (const follow of ["one", "two"]) {
      const { sh, controller } = await run(taskWith([{ target: "/conf", follow, subpath: "conf" }], mounts));
      written += "+";
      t.is(sh("printf + >>/conf; cat /conf"), written);
      await controller.remove();
      t.is(readFileSync(join(source, "conf"), "utf8"), written);
    }
  },
);
