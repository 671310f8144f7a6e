/** Checks the contents of a built package. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { PROJECT } from "../sources.js";
import { checkStackTraces } from "./stack-traces.js";

/** The lintian tags for uncompressed packages. Test packages are uncompressed because compressing would take a minute. */
const UNPACKED = "uses-no-compression-for-control-tarball,uses-no-compression-for-data-tarball";

/** @param work a folder that the test removes */
export function checkContents(t: ExecutionContext, built: string, work: string): void {
  const field = (name: string) => execFileSync("dpkg-deb", ["--field", built, name], { encoding: "utf8" }).trim();
  const { version } = JSON.parse(readFileSync(join(PROJECT, "package.json"), "utf8")) as { version: string };
  t.regex(field("Version"), new RegExp(`^${version}\\+\\d{14}\\.[0-9a-f]{12}-1$`));
  t.notRegex(field("Depends"), /nodejs/, "Node comes along");
  t.true(Number(field("Installed-Size")) > 1000);

  const root = join(work, "unpacked");
  execFileSync("dpkg-deb", ["--raw-extract", built, root]);
  for (const path of [
    "etc/default/tswarmd",
    "lib/systemd/system/tswarmd.service",
    "lib/systemd/system/tswarm-manager.service",
    "lib/systemd/system/tswarm-manager.path",
    "lib/systemd/system/tswarm-shutdown.service",
    "usr/lib/sysusers.d/tswarm.conf",
    "usr/lib/tmpfiles.d/tswarm.conf",
    "usr/lib/tswarm/package.json",
    "usr/lib/tswarm/build/src/manager/main.js",
    "usr/lib/tswarm/build/bundles/page.js",
    "usr/lib/tswarm/build/bundles/page.css",
    "usr/share/man/man1/tsctl.1.gz",
    "usr/share/man/man8/tswarmd.8.gz",
    "usr/share/bash-completion/completions/tsctl",
    "usr/share/zsh/vendor-completions/_tsctl",
    "usr/share/fish/vendor_completions.d/tsctl.fish",
    "usr/share/tswarm/monitoring/alerts.yml",
    "usr/share/tswarm/monitoring/crowdsec.yaml",
    "usr/share/tswarm/monitoring/fail2ban.conf",
    "usr/share/tswarm/monitoring/grafana.json",
    "usr/share/doc/tswarm/copyright",
    "usr/share/doc/tswarm/changelog.gz",
    "usr/share/doc/tswarm/changelog.Debian.gz",
    "usr/share/doc/tswarm/install.md.gz",
    "usr/share/doc/tswarm/design/packet-path.md.gz",
    "usr/share/doc/tswarm/reference/networks.md.gz",
  ]) {
    t.true(statSync(join(root, path)).isFile(), path);
  }
  t.is(
    readFileSync(join(root, "DEBIAN/conffiles"), "utf8"),
    "/etc/default/tswarmd\n/etc/needrestart/conf.d/tswarm.conf\n",
  );
  for (const program of ["usr/bin/tsctl", "usr/sbin/tswarmd"]) {
    const help = execFileSync(join(root, program), ["--help"], { encoding: "utf8" });
    t.regex(help, /^Usage: (tsctl|tswarmd)/m, program);
  }
  checkStackTraces(t, join(root, "usr/lib/tswarm/bin/node"), join(root, "usr/lib/tswarm"));
  const traced = join(work, "traced");
  writeFileSync(join(work, "trace.js"), `require("fs").writeFileSync(${JSON.stringify(traced)}, "")`);
  const options = `--require ${join(work, "trace.js")}`;
  writeFileSync(join(work, "app.env"), `NODE_OPTIONS=${options}\n`);
  for (const program of [join(root, "usr/bin/tsctl"), join(PROJECT, "build/src/cli/main.js")]) {
    const create = ["service", "create", "--env-file", join(work, "app.env"), "-s", "/nowhere", "--", "true"];
    const { stderr } = spawnSync(program, create, { encoding: "utf8" });
    t.regex(stderr, /^tsctl: /);
    t.false(existsSync(traced), "an application's file sets up the application alone");
  }
  spawnSync(join(root, "usr/bin/tsctl"), ["version"], { env: { ...process.env, NODE_OPTIONS: options } });
  t.false(existsSync(traced), "and so do variables that are set for applications");
  for (const script of ["preinst", "postinst", "prerm", "postrm"]) {
    execFileSync("sh", ["-n", join(root, "DEBIAN", script)]);
    t.is(statSync(join(root, "DEBIAN", script)).mode & 0o777, 0o755);
  }
  const modules = execFileSync("find", [join(root, "usr/lib/tswarm/node_modules"), "-name", "*.ts"], {
    encoding: "utf8",
  });
  t.is(modules, "", "nothing that only compilers read");
  t.is(execFileSync("find", [root, "-path", "*/ava"], { encoding: "utf8" }), "", "nothing for development");

  // Remove third-party programs and modules: lintian needs most of a minute for them, and they are not ours to fix.
  const others = ["usr/lib/tswarm/bin/", "usr/lib/tswarm/node_modules/"];
  for (const path of others) rmSync(join(root, path), { recursive: true });
  const sums = join(root, "DEBIAN/md5sums");
  const ownSums = readFileSync(sums, "utf8")
    .split("\n")
    .filter((line) => !others.some((path) => line.includes(`  ${path}`)));
  writeFileSync(sums, ownSums.join("\n"));
  const own = join(work, "own.deb");
  execFileSync("dpkg-deb", ["--root-owner-group", "-Znone", "--build", root, own], { stdio: "ignore" });
  const lintian = execFileSync(
    "lintian",
    ["--fail-on", "none", "--tag-display-limit", "0", "--suppress-tags", UNPACKED, own],
    {
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    },
  );
  t.deepEqual(
    lintian.split("\n").filter((line) => line.startsWith("E:")),
    [],
  );
}
