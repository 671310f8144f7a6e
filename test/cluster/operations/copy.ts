/** Tests `tsctl cp` with real daemons and a real engine, for a container without tar and for a process. */
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { seededContent } from "../../chance.js";
import { rounds } from "../../soak.js";
import { cluster, entry, ON_HOST2, PLAIN, part, tsctl } from "./shared-cluster.js";

const CREATE = `service create --verify 0s ${ON_HOST2} --mount`;
const LONG = `${"ü".repeat(70)} \\n.txt`;

const sh = (task: string, script: string) => tsctl(`exec ${task} sh -ec`, script);
const cp = (source: string, destination: string) => cluster.outcome(["cp", source, destination], entry);
const listing = (folder: string) =>
  execFileSync("sh", ["-c", "find . -printf '%p %y %m %l %Ts\\n' | sort; find . -type f -exec md5sum {} + | sort"], {
    cwd: folder,
  }).toString();

function scratch(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), "tswarm-cp-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

function refused(t: ExecutionContext, source: string, destination: string, reason: RegExp): void {
  const { status, stderr } = cp(source, destination);
  t.is(status, 1, stderr);
  t.regex(stderr, reason);
  t.regex(stderr, /^( {2}copying.*\n)*tsctl: .*\n$/);
}

const { test, soakTest } = part("cp", () => {
  tsctl(`${CREATE} type=tmpfs,target=/cache --name container ${PLAIN} -- sleep 9999`);
  tsctl(`${CREATE} type=tmpfs,target=/mnt,tmpfs-mode=1777 --name process --user nobody -- sleep 9999`);
  sh("container", "rm /bin/tar");
});

for (const [task, work] of [
  ["container", "/work"],
  ["process", "/mnt"],
] as const) {
  test(`${task}: a folder makes the way there and back`, (t) => {
    const local = scratch(t);
    const site = join(local, "site");
    mkdirSync(join(site, "empty"), { recursive: true });
    writeFileSync(join(site, "large"), seededContent()(rounds(1_000_001, 20_000_001)));
    writeFileSync(join(site, LONG), "long", { mode: 0o750 });
    writeFileSync(Buffer.from(`${site}/-\xff`, "latin1"), "");
    symlinkSync(`/${LONG}`, join(site, "link"));
    t.regex(cp(site, `${task}:${work}`).stderr, new RegExp(`Copied ${site} to ${task}\\.1:${work}/site\\n$`));
    t.like(cp(`${task}:${work}/site`, join(local, "back")), { status: 0 });
    t.is(listing(join(local, "back")), listing(site));

    sh(
      task,
      `cd ${work}; mkdir odd; echo one >odd/a; ln odd/a odd/b; mkfifo odd/pipe; chmod 4755 odd/a; ln -s odd/a named`,
    );
    t.regex(
      cp(`${task}:${work}/odd/.`, join(site, "empty")).stderr,
      /odd\/pipe is neither a file nor a folder, and was left out/,
    );
    t.regex(listing(join(site, "empty")), /\n\.\/a f 755 .*\n\.\/b f 755 /);
    cp(`${task}:${work}/named`, join(site, "large"));
    t.is(readFileSync(join(site, "large"), "utf8"), "one\n");
    cp(join(site, LONG), `${task}:${work}/named`);
    t.is(sh(task, `cd ${work}; cat named odd/a`), "longone\n");

    refused(t, `${task}:/nothing`, local, /no such file or folder: \w+\.1:\/nothing/);
    refused(t, site, `${task}:/no/folder`, /no such folder: \w+\.1:\/no\n/);
    refused(t, site, `${task}:${work}/named/below`, /not a directory|no such folder/i);
    refused(t, `${task}:${work}/named`, join(local, "no/file"), /no such folder/);
  });

  test(`${task}: links in the destination lead no copy out of it`, (t) => {
    const local = scratch(t);
    for (const folder of ["outside", "in/sub", "trap"]) mkdirSync(join(local, folder), { recursive: true });
    writeFileSync(join(local, "in/sub/file"), "new");
    sh(task, `cd ${work}; mkdir outside trap; ln -s ../outside trap/sub`);
    cp(`${local}/in/.`, `${task}:${work}/trap`);
    t.is(sh(task, `ls ${work}/outside`), "");
    t.like(cp(`${local}/in`, `${task}:${work}`), { status: 0 });
    symlinkSync("../outside", join(local, "trap/sub"));
    refused(t, `${task}:${work}/in/.`, join(local, "trap"), /cannot replace the link/);
    t.deepEqual(readdirSync(join(local, "outside")), []);
  });
}

soakTest("a process has its own user's rights, and what Docker cannot write is refused", (t) => {
  tsctl(`${CREATE} type=tmpfs,target=/cache --name fixed --read-only ${PLAIN} -- sleep 9999`);
  const local = scratch(t);
  const file = join(local, "file");
  writeFileSync(file, Buffer.alloc(50_000_000), { mode: 0o600 });
  chmodSync(local, 0o755);
  refused(t, `process:${file}`, join(local, "copy"), /Permission denied/);
  refused(t, file, `process:${local}/copy`, /Permission denied/);
  t.deepEqual(readdirSync(local), ["file"]);
  refused(t, file, "container:/cache", /Docker cannot copy from or to \/cache/);
  refused(t, file, "fixed:/work", /read-only/);
  t.like(cp("fixed:/", join(local, "root")), { status: 0 });
  t.deepEqual(readdirSync(join(local, "root/work")), [".keep"]);
  const events = tsctl("events --since 1h --until 0s");
  for (const way of ["from", "to"]) t.regex(events, new RegExp(`copy of files opened ${way} task process\\.1`));
});
