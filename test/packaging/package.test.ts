/** Tests the package's text files. lifecycle.test.ts builds a whole package. */
import { execFileSync, spawnSync } from "node:child_process";
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import test from "ava";
import { debianChangelog, mailDate } from "../../src/packages/changelog.js";
import { controlText } from "../../src/packages/deb.js";
import { RECIPE_FILE, type Recipe } from "../../src/packages/recipe.js";
import { PROJECT, projectFiles, sourceText } from "../sources.js";
import { temporaryDirectory } from "../temporary-directory.js";

const FACTS = {
  version: "1.2.3-4",
  architecture: "amd64",
  epochSeconds: 1_700_000_000,
  maintainer: "Packagers <packagers@example.invalid>",
  homepage: "https://example.invalid/",
};

test("dates are formatted as in RFC 5322", (t) => {
  t.is(mailDate(0), "Thu, 01 Jan 1970 00:00:00 +0000");
  t.is(mailDate(1_700_000_000), "Tue, 14 Nov 2023 22:13:20 +0000");
});

test("the changelog is one that dpkg can read", (t) => {
  const path = join(temporaryDirectory(t), "changelog");
  writeFileSync(path, debianChangelog(FACTS.version, FACTS.maintainer, FACTS.epochSeconds));
  const parsed = execFileSync("perl", ["-MDpkg::Changelog::Debian", "-e", PARSE, path], { encoding: "utf8" });
  t.is(parsed, "tswarm 1.2.3-4, not understood: 0");
});

/** A Perl script that prints a changelog's source package, version and number of parse errors. */
const PARSE = `my $c = Dpkg::Changelog::Debian->new(); $c->load($ARGV[0]); my $e = @{$c}[0]; my @wrong = $c->get_parse_errors();
print $e->get_source(), " ", $e->get_version(), ", not understood: ", scalar @wrong;`;

test("placeholders of the control file are filled in, and unknown ones are rejected", (t) => {
  t.is(controlText("V @VERSION@ @ARCHITECTURE@ @INSTALLED_SIZE@", FACTS, 7), "V 1.2.3-4 amd64 7");
  t.throws(() => controlText("@WHAT@", FACTS, 7), { message: /@WHAT@/ });
});

test("an option that is not known gets one line and the usage", (t) => {
  const program = join(PROJECT, "build/scripts/package/main.js");
  const { status, stderr } = spawnSync(process.execPath, [program, "--formt", "tar"], { encoding: "utf8" });
  t.is(status, 2);
  t.regex(stderr, /^package: Unknown option '--formt'.*\nusage: npm run package -- .*\n$/);
});

test("no package has the tests' recordings, which contain private keys, or their programs", (t) => {
  const recorded = ["test/data/released", "test/data/docker-29", "test/cluster/network-faults"].flatMap((folder) =>
    projectFiles(folder),
  );
  const names = new Set(recorded.map((path) => basename(path)).filter((name) => name !== "README.md"));
  const ofTests = (paths: readonly string[]) =>
    paths.filter((path) => /(^|\/)test\//.test(path) || names.has(basename(path)));

  const { files } = JSON.parse(sourceText("package.json")) as { files: readonly string[] };
  const below = (path: string): readonly string[] =>
    statSync(join(PROJECT, path)).isDirectory()
      ? readdirSync(join(PROJECT, path), { recursive: true, encoding: "utf8" }).map((one) => join(path, one))
      : [path];
  t.deepEqual(ofTests(files.flatMap(below)), [], "the npm package");

  const { code, texts, templates } = JSON.parse(sourceText(join("build", RECIPE_FILE))) as Recipe;
  t.deepEqual(
    ofTests([...code, ...Object.keys({ ...texts, ...templates })]),
    [],
    "the deb, the rpm and the tar archive",
  );
});
