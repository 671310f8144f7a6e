/** Copies the files of the project to the places where they are installed on a host. */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { readMovedExports } from "../compat/moved-exports.js";
import { debianChangelog } from "./changelog.js";
import { moduleLicences } from "./licences.js";

export interface PackageFacts {
  readonly version: string;
  readonly architecture: string;
  readonly epochSeconds: number;
  /** The maintainer, "NAME <ADDRESS>". */
  readonly maintainer: string;
  readonly homepage: string;
}

const HOME = "usr/lib/tswarm";
const DOCUMENTS = "usr/share/doc/tswarm";
/** The folders of the build that are part of the product. */
const BUILT = ["src", "native-bindings", "netns", "ipsec", "ipvs", "overlay", "wireguard"];
const PROGRAMS = {
  "usr/bin/tsctl": "src/cli/tsctl.cjs",
  "usr/sbin/tswarmd": "src/daemon/main.js",
} as const;

export interface PackageParts {
  readonly project: string;
  /** A folder node_modules with the modules that are needed at run time. */
  readonly modules: string;
  /** A folder with Node's binary and licence. */
  readonly runtime: string;
  /** A folder with the man pages and completions. */
  readonly manual: string;
}

/** @param root the root folder of the package, which is created */
export function layOut({ project, modules, runtime, manual }: PackageParts, root: string, facts: PackageFacts): void {
  const copy = (from: string, to: string) => {
    mkdirSync(dirname(join(root, to)), { recursive: true });
    cpSync(from, join(root, to), { recursive: true });
  };
  for (const part of BUILT) copyBuilt(project, part, join(root, HOME));
  copy(modules, `${HOME}/node_modules`);
  writeFileSync(join(root, HOME, "package.json"), runtimeManifest(join(project, "package.json")));
  copy(join(runtime, "bin/node"), `${HOME}/bin/node`);
  copy(join(runtime, "LICENSE"), `${HOME}/bin/LICENSE`);
  copy(join(project, "packaging/host-setup.sh"), `${HOME}/bin/host-setup`);
  // V8's code caches are created during the installation, because they depend on the processor.
  const bundles = filesIn(join(project, "build/bundles")).filter((name) => /\.(cjs|cjs\.map|js|css)$/.test(name));
  for (const path of ["src/cli/tsctl.cjs", ...bundles.map((name) => `bundles/${name}`)]) {
    copy(join(project, "build", path), `${HOME}/build/${path}`);
  }
  for (const [name, program] of Object.entries(PROGRAMS)) {
    const own = `${HOME}/bin/${basename(name)}`;
    write(root, own, Buffer.from(launcher(join(project, "build", program), program)));
    mkdirSync(dirname(join(root, name)), { recursive: true });
    symlinkSync(`../${own.slice("usr/".length)}`, join(root, name));
  }
  for (const unit of readdirSync(join(project, "packaging/systemd")).filter((name) => !name.endsWith(".md"))) {
    copy(join(project, "packaging/systemd", unit), `lib/systemd/system/${unit}`);
  }
  copy(join(project, "packaging/debian/sysusers.txt"), "usr/lib/sysusers.d/tswarm.conf");
  copy(join(project, "packaging/debian/tmpfiles.txt"), "usr/lib/tmpfiles.d/tswarm.conf");
  copy(join(project, "packaging/debian/default.txt"), "etc/default/tswarmd");
  copy(join(project, "packaging/debian/lintian-overrides.txt"), "usr/share/lintian/overrides/tswarm");
  copy(join(project, "packaging/monitoring"), "usr/share/tswarm/monitoring");
  copy(join(project, "packaging/fail2ban-filter.txt"), "usr/share/tswarm/monitoring/fail2ban.conf");
  copy(join(project, "packaging/crowdsec-parser.yaml"), "usr/share/tswarm/monitoring/crowdsec.yaml");
  layOutManual(manual, root, copy);
  layOutDocuments(project, modules, root, facts);
}

/**
 * Returns a shell script that starts a program with the bundled Node, with the flags of the program's first line. NODE_OPTIONS is meant for the
 * user's applications, so it is passed on under another name, for "service create --env NODE_OPTIONS".
 */
function launcher(path: string, program: string): string {
  const [first = ""] = readFileSync(path, "utf8").split("\n", 1);
  const flags = /^#!\/usr\/bin\/env (?:-S )?node\b ?(.*)$/.exec(first)?.[1];
  if (flags === undefined) throw new Error(`${path} does not begin as a program of Node: ${first}`);
  return `#!/bin/sh
self=$(readlink -f "$0")
home=\${self%/bin/*}
if [ -n "\${NODE_OPTIONS+set}" ]; then
  export TSWARM_OUTER_NODE_OPTIONS="$NODE_OPTIONS"
  unset NODE_OPTIONS
fi
exec "$home/bin/node" ${flags === "" ? "" : `${flags} `}"$home/build/${program}" "$@"
`;
}

/** Copies compiled modules, except for those whose source was removed and which no release had. */
function copyBuilt(project: string, part: string, home: string): void {
  const moved = readMovedExports(project);
  for (const path of filesIn(join(project, "build", part))) {
    const module = join(part, path.replace(/\.js$/, ""));
    if (!path.endsWith(".js") || !(module in moved || existsSync(join(project, `${module}.ts`)))) continue;
    const text = readFileSync(join(project, "build", part, path), "utf8");
    // Programs are started by their launchers, so the modules need not be executable.
    write(home, join("build", part, path), Buffer.from(text.replace(/^#!.*\n/, "")));
  }
}

/** Returns package.json without the entries for development. Node reads the module type from it, and the programs their version. */
function runtimeManifest(path: string): string {
  const { name, version, description, license, type } = JSON.parse(readFileSync(path, "utf8"));
  return `${JSON.stringify({ name, version, description, license, private: true, type }, null, 2)}\n`;
}

const COMPLETIONS: Readonly<Record<string, string>> = {
  "tsctl.bash": "usr/share/bash-completion/completions/tsctl",
  "tsctl.fish": "usr/share/fish/vendor_completions.d/tsctl.fish",
  _tsctl: "usr/share/zsh/vendor-completions/_tsctl",
};

function layOutManual(manual: string, root: string, copy: (from: string, to: string) => void): void {
  for (const page of readdirSync(join(manual, "man"))) {
    write(root, `usr/share/man/man${page.at(-1)}/${page}.gz`, compressed(readFileSync(join(manual, "man", page))));
  }
  for (const [name, place] of Object.entries(COMPLETIONS)) copy(join(manual, "completion", name), place);
}

function layOutDocuments(project: string, modules: string, root: string, facts: PackageFacts): void {
  const own = readFileSync(join(project, "packaging/debian/copyright.txt"), "utf8");
  write(root, `${DOCUMENTS}/copyright`, Buffer.from(own + moduleLicences(modules, `${HOME}/node_modules`)));
  const changes = readFileSync(join(project, "CHANGELOG.md"));
  write(root, `${DOCUMENTS}/changelog.gz`, compressed(changes));
  write(
    root,
    `${DOCUMENTS}/changelog.Debian.gz`,
    compressed(debianChangelog(facts.version, facts.maintainer, facts.epochSeconds)),
  );
  for (const name of filesIn(join(project, "docs")).filter((one) => one.endsWith(".md"))) {
    write(root, `${DOCUMENTS}/${name}.gz`, compressed(readFileSync(join(project, "docs", name))));
  }
}

/** Compresses a file without a name and timestamp, so that builds are reproducible. */
function compressed(content: string | Uint8Array): Buffer {
  return gzipSync(content, { level: 9 });
}

function write(root: string, path: string, content: Uint8Array): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), content);
}

/** Returns the relative paths of all files in a folder. */
function filesIn(folder: string): readonly string[] {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath ?? entry.path, entry.name).slice(folder.length + 1))
    .sort();
}
