/** Packages the same files for systems without dpkg: as a tar archive with an installation script, and as an RPM. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { filesBelow, fillIn } from "./control-files.js";
import type { PackageFacts } from "./layout.js";
import { makeUniform } from "./uniform.js";

const TEMPLATES = "packaging/others";
const CPU: Readonly<Record<string, string>> = { amd64: "x86_64", arm64: "aarch64" };

/** Moves files whose places differ between Debian and other distributions. */
function adapt(root: string): void {
  renameSync(join(root, "lib/systemd"), join(root, "usr/lib/systemd"));
  rmSync(join(root, "lib"), { recursive: true });
  rmSync(join(root, "usr/share/lintian"), { recursive: true });
  rmSync(join(root, "usr/share/doc/tswarm/changelog.Debian.gz"));
  mkdirSync(join(root, "usr/share/zsh/site-functions"));
  renameSync(join(root, "usr/share/zsh/vendor-completions/_tsctl"), join(root, "usr/share/zsh/site-functions/_tsctl"));
  rmSync(join(root, "usr/share/zsh/vendor-completions"), { recursive: true });
}

/** The folders that belong to the package and are removed with it; all others belong to the system. */
const OWN_FOLDERS = ["usr/lib/tswarm", "usr/share/doc/tswarm", "usr/share/tswarm"];

function foldersBelow(root: string, folder: string): readonly string[] {
  return readdirSync(join(root, folder), { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => join(entry.parentPath ?? entry.path, entry.name).slice(root.length + 1));
}

/** @param root the package's tree, which is changed @returns the archive's path */
export function tarArchive(project: string, root: string, output: string, facts: PackageFacts): string {
  adapt(root);
  const name = `tswarm-${facts.version}-linux-${facts.architecture}`;
  const folder = resolve(root, "..", name);
  mkdirSync(folder);
  renameSync(root, join(folder, "root"));
  cpSync(join(project, TEMPLATES, "install.sh"), join(folder, "install.sh"));
  makeUniform(folder, facts.epochSeconds);
  const path = join(resolve(output), `${name}.tar.gz`);
  const owners = ["--owner=0", "--group=0", "--numeric-owner", "--sort=name"];
  execFileSync("tar", ["-C", resolve(folder, ".."), ...owners, "-I", "gzip -n", "-cf", path, name]);
  return path;
}

/** @returns the path of the RPM @throws Error with the error output of rpmbuild */
export function rpmPackage(project: string, root: string, output: string, facts: PackageFacts): string {
  adapt(root);
  makeUniform(root, facts.epochSeconds);
  const [version = "", revision = "1"] = facts.version.split("-");
  const values = {
    VERSION: version,
    REVISION: revision,
    HOMEPAGE: facts.homepage,
    MAINTAINER: facts.maintainer,
    ROOT: root,
  };
  const spec = resolve(root, "../tswarm.spec");
  const files = filesBelow(root).filter((path) => !path.startsWith("etc/"));
  const folders = OWN_FOLDERS.flatMap((folder) => [folder, ...foldersBelow(root, folder)]);
  const own = [...folders.map((path) => `%dir "/${path}"`), ...files.map((path) => `"/${path}"`)];
  const template = readFileSync(join(project, TEMPLATES, "spec.txt"), "utf8");
  writeFileSync(spec, `${fillIn(template, values)}${own.join("\n")}\n`);
  const top = resolve(root, "../rpm");
  const settings = [`_topdir ${top}`, "_build_id_links none", "__os_install_post %{nil}", "_binary_payload w6.gzdio"];
  // These definitions make the build reproducible.
  settings.push("_buildhost localhost", "use_source_date_epoch_as_buildtime 1", "clamp_mtime_to_source_date_epoch 1");
  const target = CPU[facts.architecture] ?? facts.architecture;
  const options = settings.flatMap((setting) => ["--define", setting]);
  execFileSync("rpmbuild", ["--quiet", "-bb", `--target=${target}-linux`, ...options, spec], {
    env: { ...process.env, SOURCE_DATE_EPOCH: String(facts.epochSeconds) },
    stdio: ["ignore", "ignore", "inherit"],
  });
  const [name = ""] = readdirSync(join(top, "RPMS", target));
  const path = join(resolve(output), name);
  cpSync(join(top, "RPMS", target, name), path);
  return path;
}
