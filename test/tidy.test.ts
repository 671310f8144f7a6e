/** Checks rules that hold for all files of the repository: their size and type, dependencies, and words of unfinished work. */
import { execFileSync } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { PREVIOUS_COMMIT } from "../scripts/series/list.js";
import { BUNDLES } from "../src/host/installation.js";
import { PREVIOUS_RELEASE } from "../src/model/nodes/levels.js";
import { importsOf, PROJECT, sourceText } from "./sources.js";

const MAX_BLOB_BYTES = 1 << 20;
const KNOWN_TYPES =
  /\.(tsx?|c|css|png|svg|[cm]js|json|md|proto|sh|bin|hex|txt|pem|yml|yaml|cnf|service|path)$|(^|\/)(LICENSE|Dockerfile|\.gitignore|\.npmrc|\.ci\/run|\.gitattributes|\.editorconfig)$/;
/** Recordings, and the programs that reproduce faults of networks. */
const KNOWN_IN_TESTS = /^test\/data\/.*\.(tgz|tar\.gz)$|^test\/cluster\/network-faults\/.*\.py$/;

/** Returns the files that are committed or that `git add` would take, and so none that the user's git ignores. */
function filesOfGit(): readonly string[] {
  const list = ["ls-files", "-z", "--cached", "--others", "--exclude-standard", "--deduplicate"];
  return execFileSync("git", list, { cwd: PROJECT, encoding: "utf8", maxBuffer: 1 << 24 })
    .split("\0")
    .filter((path) => path !== "" && existsSync(join(PROJECT, path)));
}

const files = filesOfGit();
const code = files.filter((path) => /\.(tsx?|css|[cm]js|sh)$/.test(path));

test("no stray blobs: every file is of a known type, and none is large", (t) => {
  t.deepEqual(
    files.filter((path) => !KNOWN_TYPES.test(path) && !KNOWN_IN_TESTS.test(path)),
    [],
    "unknown types",
  );
  t.deepEqual(
    files.filter((path) => statSync(join(PROJECT, path)).size > MAX_BLOB_BYTES),
    [],
    "over a megabyte",
  );
});

test("no dead files: every module is imported or started", (t) => {
  const imported = new Set(
    code.filter((path) => /\.tsx?$/.test(path)).flatMap((path) => importsOf(path).map((one) => one.target)),
  );
  for (const module of Object.values(BUNDLES)) imported.add(module);
  const texts = files
    .filter((path) => /\.(tsx?|[cm]js|sh|json|md|yaml|service)$/.test(path))
    .map((path) => ({ path, text: sourceText(path) }));
  // Files that start a program contain its file name; those in the same folder may contain the name without extension.
  const named = (path: string): boolean => {
    const folder = path.slice(0, path.lastIndexOf("/") + 1);
    const name = path.slice(folder.length).replace(/\.ts$/, ".js");
    const bare = `"${name.slice(0, name.lastIndexOf("."))}"`;
    return texts.some(
      (file) =>
        file.path !== path && (file.text.includes(name) || (file.path.startsWith(folder) && file.text.includes(bare))),
    );
  };
  const dead = code.filter(
    (path) => !imported.has(path) && !path.endsWith(".test.ts") && !path.startsWith("docs/") && !named(path),
  );
  t.deepEqual(dead, []);
});

test("code for an earlier release is marked with the previous release, and with no older one", (t) => {
  const marks = files
    .filter((path) => /\.(tsx?|[cm]js|sh|proto|service|path)$/.test(path))
    .flatMap((path) => (sourceText(path).match(/\bCOMPAT\b\S*/g) ?? []).map((mark) => ({ path, mark })))
    .filter(({ path }) => path !== "test/tidy.test.ts");
  t.deepEqual(
    marks.filter(({ mark }) => !mark.startsWith(`COMPAT(${PREVIOUS_RELEASE})`)),
    [],
  );
});

test("the previous release is the latest one that the changelog gives a commit", (t) => {
  const [, release, commit] = /^## (\S+)\n\nCommit (\w+)\./m.exec(sourceText("CHANGELOG.md")) ?? [];
  t.deepEqual({ release, commit }, { release: PREVIOUS_RELEASE, commit: PREVIOUS_COMMIT });
});

test("package-lock.json names no registry", (t) => {
  const { packages } = JSON.parse(sourceText("package-lock.json")) as {
    packages: Record<string, { resolved?: string }>;
  };
  t.deepEqual(
    Object.entries(packages)
      .filter(([, one]) => one.resolved !== undefined)
      .map(([name, one]) => `${name}: ${one.resolved}`),
    [],
  );
});

test("dependencies are pinned exactly", (t) => {
  const { dependencies, devDependencies } = JSON.parse(sourceText("package.json")) as Record<
    string,
    Record<string, string>
  >;
  t.deepEqual(
    Object.entries({ ...dependencies, ...devDependencies }).filter(([, version]) => !/^\d+\.\d+\.\d+$/.test(version)),
    [],
  );
});

test("package.json lists its files without patterns, with which npm 12 takes minutes to install", (t) => {
  const { files } = JSON.parse(sourceText("package.json")) as { files: readonly string[] };
  t.notRegex(files.join("\n"), /[*?![{]/);
});

test(".editorconfig agrees with the formatter", (t) => {
  const { indentStyle, indentWidth, lineWidth } = JSON.parse(sourceText("biome.json")).formatter;
  const first = (key: string) => new RegExp(`^${key} = (.*)$`, "m").exec(sourceText(".editorconfig"))?.[1];
  t.deepEqual(
    ["indent_style", "indent_size", "max_line_length"].map(first),
    [indentStyle, indentWidth, lineWidth].map(String),
  );
});

/** The patterns are written so that they do not match this file. */
type Rule = readonly [forbidden: RegExp, reason: string];

const FORBIDDEN: readonly Rule[] = [
  [/\bTO[D]O\b|\bFIX[M]E\b|\bX[X]X\b|\bHA[C]K\b/, "work is finished before it is committed"],
  [/not[ ]implemented yet|simplified[ ]for now|for[ ]now,/i, "no stubs"],
  [/catch\s*(\([^)]*\)\s*)?\{\s*\}/, "no error is swallowed"],
  [/\btest\.on[l]y\(|\btest\.fail[i]ng\(/, "every test runs"],
  [/\bt\.pa[s]s\(/, "a test asserts something, or says that it is skipped: see test/skip-without.ts"],
  [/@ts-ig[n]ore|@ts-noch[e]ck/, "type errors are fixed, not hidden"],
];

/** Returns the first match of each rule in each file, with the rule's reason. */
function breaches(paths: readonly string[], rules: readonly Rule[]): readonly string[] {
  return paths.flatMap((path) => {
    const text = sourceText(path);
    return rules.flatMap(([pattern, reason]) => {
      const match = pattern.exec(text);
      return match ? [`${path}:${text.slice(0, match.index).split("\n").length}: "${match[0]}": ${reason}`] : [];
    });
  });
}

test("no words of unfinished work", (t) => {
  t.deepEqual(breaches(code, FORBIDDEN), []);
});

const UNSEEDED: readonly Rule[] = [
  [/\bMath\.rand[o]m\b|\brandom[I]nt\b/, "use seededRandom of test/chance.ts"],
  // Up to 32 bytes are a name or a key.
  [/\brandomBytes\((?!([12]?\d|3[0-2])\))|\brandom[F]ill|\bget[R]andomValues/, "use seededContent of test/chance.ts"],
];
const MAY_BE_UNSEEDED = [
  // Their addresses must differ from those of other processes.
  "test/agent/gossip/gossip-node.test.ts",
  "test/loopback-address.ts",
  // They catch the product's unseeded calls.
  "test/simulation-cluster/virtual-timers.ts",
  "test/simulation/real-time.ts",
  // It gives those calls a seed.
  "test/simulation-deployments/virtual-process.ts",
];

test("tests take their chance from a seed", (t) => {
  const tests = code.filter((path) => /^(test|scripts)\//.test(path) && !MAY_BE_UNSEEDED.includes(path));
  t.deepEqual(breaches(tests, UNSEEDED), []);

  const isSeeded = (path: string) => importsOf(path).some(({ target }) => /^test\/(seed|for-all)\.ts$/.test(target));
  const withoutSeed: Rule = [/\bfc\.(assert|check|sample)\((?![^;]*\bseed:)/, "import test/seed.ts"];
  t.deepEqual(
    breaches(
      tests.filter((path) => !isSeeded(path)),
      [withoutSeed],
    ),
    [],
  );
});

test("no file or folder has a name that does not say what is in it", (t) => {
  t.deepEqual(
    code.filter((path) => /(^|\/)(utils?|helpers?|misc|common)(\.ts|\.mjs|\/)/.test(path)),
    [],
  );
});
