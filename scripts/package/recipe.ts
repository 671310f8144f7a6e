/** Collects from the sources what packages need besides the compiled code, and says where each file is installed on a host. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { BUILD, VERSION_FILE } from "../../src/host/installation.js";
import { DOCUMENTS } from "../../src/packages/layout.js";
import { type Build, type PinnedModule, RECIPE_FILE, type Recipe, readBuild } from "../../src/packages/recipe.js";
import { type Architecture, CPUS, HOME } from "../../src/packages/version.js";
import { manualFiles } from "../manual/files.js";

const PROJECT = resolve(BUILD, "..");
/** The folders of the build that are part of the product. */
const BUILT = ["src", "native-bindings", "netns", "ipsec", "ipvs", "overlay", "wireguard"];
const PROGRAMS = {
  "usr/bin/tsctl": "src/cli/tsctl.cjs",
  "usr/sbin/tswarmd": "src/daemon/main.js",
} as const;
/** The files of the folder packaging that are installed as they are. */
const COPIES = {
  "host-setup.sh": `${HOME}/bin/host-setup`,
  "debian/sysusers.txt": "usr/lib/sysusers.d/tswarm.conf",
  "debian/tmpfiles.txt": "usr/lib/tmpfiles.d/tswarm.conf",
  "debian/default.txt": "etc/default/tswarmd",
  "debian/lintian-overrides.txt": "usr/share/lintian/overrides/tswarm",
  "needrestart.txt": "etc/needrestart/conf.d/tswarm.conf",
  "fail2ban-filter.txt": "usr/share/tswarm/monitoring/fail2ban.conf",
  "crowdsec-parser.yaml": "usr/share/tswarm/monitoring/crowdsec.yaml",
} as const;
const COMPLETIONS: Readonly<Record<string, string>> = {
  "completion/tsctl.bash": "usr/share/bash-completion/completions/tsctl",
  "completion/tsctl.fish": "usr/share/fish/vendor_completions.d/tsctl.fish",
  "completion/_tsctl": "usr/share/zsh/vendor-completions/_tsctl",
};

const read = (path: string): string => readFileSync(join(PROJECT, path), "utf8");

export function currentBuild(): Build {
  const { name, version, description, license, type, author, homepage } = JSON.parse(read("package.json"));
  const texts = installedTexts(version);
  // Node reads the module type from it, and the programs their version.
  const manifest = { name, version, description, license, private: true, type };
  texts[`${HOME}/package.json`] = `${JSON.stringify(manifest, null, 2)}\n`;
  const links: Record<string, string> = {};
  for (const [path, program] of Object.entries(PROGRAMS)) {
    const own = `${HOME}/bin/${basename(path)}`;
    texts[own] = launcher(program);
    links[path] = `../${own.slice("usr/".length)}`;
  }
  const templates = ["debian", "others"].flatMap((folder) =>
    filesIn(`packaging/${folder}`).map((file) => `${folder}/${file}`),
  );
  return readBuild({
    release: version,
    epochSeconds: sourceDate(),
    maintainer: author,
    homepage,
    code: compiledFiles(),
    texts,
    links,
    templates: Object.fromEntries(templates.map((path) => [path, read(`packaging/${path}`)])),
    modules: { amd64: pinnedModules("amd64"), arm64: pinnedModules("arm64") },
  });
}

export function writeRecipe({ recipe, version }: Build): void {
  mkdirSync(dirname(join(BUILD, RECIPE_FILE)), { recursive: true });
  writeFileSync(join(BUILD, RECIPE_FILE), JSON.stringify(recipe));
  writeFileSync(join(BUILD, VERSION_FILE), `${version}\n`);
}

function installedTexts(version: string): Record<string, string> {
  const texts: Record<string, string> = { [`${DOCUMENTS}/changelog.gz`]: read("CHANGELOG.md") };
  for (const [from, to] of Object.entries(COPIES)) texts[to] = read(`packaging/${from}`);
  for (const unit of filesIn("packaging/systemd").filter((name) => !name.endsWith(".md"))) {
    texts[`lib/systemd/system/${unit}`] = read(`packaging/systemd/${unit}`);
  }
  for (const name of filesIn("packaging/monitoring")) {
    texts[`usr/share/tswarm/monitoring/${name}`] = read(`packaging/monitoring/${name}`);
  }
  for (const name of filesIn("docs").filter((one) => one.endsWith(".md"))) {
    texts[`${DOCUMENTS}/${name}.gz`] = read(`docs/${name}`);
  }
  for (const [name, text] of manualFiles(version)) {
    texts[COMPLETIONS[name] ?? `usr/share/man/man${name.at(-1)}/${basename(name)}.gz`] = text;
  }
  return texts;
}

/** Leaves out modules whose source was removed, and V8's code caches, which depend on the processor. */
function compiledFiles(): string[] {
  const modules = BUILT.flatMap((part) => filesIn(`build/${part}`).map((path) => `${part}/${path}`)).filter((path) => {
    const module = path.replace(/\.js$/, "");
    return module !== path && existsSync(join(PROJECT, `${module}.ts`));
  });
  const bundles = filesIn("build/bundles").filter((name) => /\.(cjs|cjs\.map|js|css)$/.test(name));
  return [...modules, "src/cli/tsctl.cjs", ...bundles.map((name) => `bundles/${name}`)];
}

/**
 * Returns a shell script that starts a program with the bundled Node, with the flags of the program's first line. NODE_OPTIONS is meant for the
 * user's applications, so it is passed on under another name, for "service create --env NODE_OPTIONS".
 */
function launcher(program: string): string {
  const [first = ""] = read(`build/${program}`).split("\n", 1);
  const flags = /^#!\/usr\/bin\/env (?:-S )?node\b ?(.*)$/.exec(first)?.[1];
  if (flags === undefined) throw new Error(`build/${program} does not begin as a program of Node: ${first}`);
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

interface LockedModule extends PinnedModule {
  readonly dev?: boolean;
  readonly os?: readonly string[];
  readonly cpu?: readonly string[];
}

/** Returns the modules of package-lock.json that the programs need on Linux, and the Node of packaging/node-runtime.json. */
function pinnedModules(architecture: Architecture): Recipe["modules"][Architecture] {
  const locked = JSON.parse(read("package-lock.json")).packages as Record<string, LockedModule>;
  const modules: Record<string, PinnedModule> = {};
  for (const [path, { version, integrity, dependencies, dev, os, cpu }] of Object.entries(locked)) {
    if (path === "" || dev || os?.includes("linux") === false || cpu?.includes(CPUS[architecture]) === false) continue;
    if (!integrity) throw new Error(`package-lock.json has no checksum for ${path}`);
    modules[path] = { version, integrity, dependencies };
  }
  const { version, packages } = JSON.parse(read("packaging/node-runtime.json"));
  const { name, integrity } = packages[architecture];
  return { ...modules, [`node_modules/${name}`]: { version, integrity } };
}

/** Returns the timestamp for all files, SOURCE_DATE_EPOCH or that of the last commit, so that builds are reproducible. */
function sourceDate(): number {
  const given = process.env.SOURCE_DATE_EPOCH;
  if (given !== undefined) {
    if (!/^\d{1,10}$/.test(given)) throw new Error(`SOURCE_DATE_EPOCH is "${given}": must be whole seconds since 1970`);
    return Number(given);
  }
  // git writes the time into this file when it makes an archive, which is what npm downloads from some hosts of repositories.
  const exported = Number(read("packaging/commit-time.txt"));
  if (exported > 0) return exported;
  const git = spawnSync("git", ["--git-dir", join(PROJECT, ".git"), "log", "-1", "--format=%ct"], { encoding: "utf8" });
  return Number(git.stdout) || Math.floor(statSync(join(PROJECT, "package.json")).mtimeMs / 1000);
}

/** Returns the relative paths of all files in a folder of the project, without hidden ones. */
function filesIn(path: string): readonly string[] {
  const folder = join(PROJECT, path);
  return readdirSync(folder, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile() && !entry.name.startsWith("."))
    .map((entry) => join(entry.parentPath, entry.name).slice(folder.length + 1))
    .sort();
}
