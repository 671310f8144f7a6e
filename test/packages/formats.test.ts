/** Tests that dpkg, tar and gzip read what tswarm writes. test/systems/other-formats.test.ts does that with rpm. */
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { packageVersion } from "../../src/host/installation.js";
import { PREVIOUS_RELEASE } from "../../src/model/nodes/levels.js";
import { sha256 } from "../../src/packages/checksums.js";
import { COMPRESSIONS, gzip } from "../../src/packages/compress.js";
import { fileEntry, MODES } from "../../src/packages/layout.js";
import { writeTar } from "../../src/packages/tar.js";
import { compareVersions, INSTALLED_VERSION_SCRIPT, releasesBetween, versionOf } from "../../src/packages/version.js";
import { seededContent } from "../chance.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { LONG_PATH, smallPackage, VERSION } from "./small-package.js";

const nextContent = seededContent();
const output = (program: string, ...args: string[]): string => execFileSync(program, args, { encoding: "utf8" });

for (const compression of COMPRESSIONS) {
  test(`dpkg reads a Debian package with the compression ${compression}`, async (t) => {
    const root = temporaryDirectory(t);
    const path = join(root, "package");
    writeFileSync(path, await smallPackage({ compression, architecture: "arm64", revision: "4" }));
    t.is(
      output("dpkg-deb", "--field", path, "Version", "Architecture"),
      `Version: ${VERSION}-4\nArchitecture: arm64\n`,
    );
    output("dpkg-deb", "--extract", path, root);
    t.is(output(join(root, "usr/bin/tsctl")), "it runs\n");
    t.is(readFileSync(join(root, "usr/lib/tswarm/build", LONG_PATH), "utf8"), "export {};\n");
    t.is(output("sh", "-c", INSTALLED_VERSION_SCRIPT.replaceAll(" /usr", ` ${root}/usr`)), `${VERSION}\n`);
  });
}

test("tar reads the archive", async (t) => {
  const folder = temporaryDirectory(t);
  const path = join(folder, "package");
  writeFileSync(path, await smallPackage({ format: "tar" }));
  output("tar", "-xf", path, "-C", folder);
  t.is(output(join(folder, "tswarm-1.2.3-1-linux-amd64/root/usr/bin/tsctl")), "it runs\n");
  t.regex(output("tar", "-tvf", path), /^-rwxr-xr-x root\/root .* 2023-11-1\d .*-amd64\/install\.sh$/m);
});

test("the same files give the same archive as in earlier releases", (t) => {
  const entries = [
    fileEntry(".", "", MODES.folder),
    fileEntry("./empty", ""),
    fileEntry("./café", "x".repeat(512), MODES.program),
    fileEntry("./link", "../target", MODES.link),
    fileEntry("n".repeat(100), "fits"),
    fileEntry("n".repeat(100), "", MODES.folder),
    fileEntry(LONG_PATH, "x".repeat(513)),
  ];
  t.is(sha256(writeTar(entries, 1_700_000_000)), "8c0b7563cd3c942e359f6ff97055dc106c31434d8559ecf375fa3bd32d779e82");
});

test("pieces that were compressed in parallel are one stream for gzip", async (t) => {
  for (const size of [1, 8 << 20, (20 << 20) + 1]) {
    const data = Buffer.alloc(size, nextContent(999));
    t.true(execFileSync("gzip", ["-d"], { input: await gzip(data, "fast"), maxBuffer: size }).equals(data), `${size}`);
  }
});

test("tsctl and dpkg put versions in the same order", (t) => {
  const ascending = [
    "0.2.0",
    "0.3.0",
    versionOf("0.3.0", 1_700_000_000, "ffffffffffff"),
    versionOf("0.3.0", 1_700_000_001, "000000000000"),
    versionOf("0.10.0", 0, "000000000000"),
  ];
  for (const [at, later] of ascending.slice(1).entries()) {
    const earlier = ascending[at]!;
    t.true(compareVersions(earlier, later) < 0 && compareVersions(later, earlier) > 0, later);
    t.is(spawnSync("dpkg", ["--compare-versions", `${earlier}-9`, "lt", `${later}-1`]).status, 0, later);
  }
});

test("the releases between two versions", (t) => {
  const rows: readonly (readonly [from: string, to: string, between: string])[] = [
    ["0.8.0", "0.8.3", ""],
    ["0.7.2", "0.8.0+20270101000000.aa", ""],
    ["0.8.0", "0.11.0", "0.9.0 0.10.0"],
    ["0.11.0", "0.8.0", "0.10.0 0.9.0"],
    ["0.9.0", "1.1.0", "1.0.0"],
    [PREVIOUS_RELEASE, packageVersion(), ""],
  ];
  for (const [from, to, between] of rows) t.is(releasesBetween(from, to).join(" "), between, `${from} to ${to}`);
});

test("builds are the same when their files are, whatever their times", (t) => {
  t.is(compareVersions("0.2.0", "0.2.0"), 0);
  t.is(compareVersions(versionOf("0.3.0", 1, "aa"), versionOf("0.3.0", 2, "aa")), 0);
  t.not(compareVersions(versionOf("0.3.0", 1, "aa"), versionOf("0.3.0", 1, "bb")), 0);
});
