/** Tests what tsctl makes of --package. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ClientError } from "../../src/operations/failure.js";
import { checksumLine, sha256 } from "../../src/packages/checksums.js";
import { ownVersion, packageFinder } from "../../src/packages/find.js";
import { ARCHITECTURES, FORMATS, type PackageKind, packageName } from "../../src/packages/version.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { smallPackage, VERSION } from "./small-package.js";

const KINDS = ARCHITECTURES.flatMap((architecture) => FORMATS.map((format) => ({ architecture, format })));
const DEB: PackageKind = { architecture: "amd64", format: "deb" };
const NAME = packageName(DEB, VERSION, "1");

type Files = Readonly<Record<string, Buffer | string>>;

function folderWith(t: ExecutionContext, files: Files): string {
  const folder = temporaryDirectory(t);
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
  return folder;
}

function withChecksums(files: Readonly<Record<string, Buffer>>): Files {
  const lines = Object.entries(files).map(([name, content]) => checksumLine(name, sha256(content)));
  return { ...files, SHA256SUMS: lines.join("") };
}

const find = (source: string, kind = DEB) => packageFinder({ source, env: {} })(kind);

test("the folder of a release has a package for every host", async (t) => {
  const files: Record<string, Buffer> = {};
  for (const kind of KINDS) files[packageName(kind, ownVersion(), "1")] = await smallPackage(kind, ownVersion());
  const folder = folderWith(t, withChecksums(files));
  for (const kind of KINDS) {
    const name = packageName(kind, ownVersion(), "1");
    const file = { path: join(folder, name), sha256: sha256(files[name]!), sizeBytes: files[name]!.length };
    t.deepEqual(await find(folder, kind), { ...kind, ...file, version: ownVersion() });
  }
});

for (const format of FORMATS) {
  test(`${format}: a file of any name is recognized, another build is named, and a part is refused`, async (t) => {
    const whole = await smallPackage({ format });
    const folder = folderWith(t, { whole, start: whole.subarray(0, 200), most: whole.subarray(0, -9) });
    t.like(await find(join(folder, "whole"), { ...DEB, format }), {
      version: VERSION,
      warning: `--package has tswarm ${VERSION}, but tsctl is ${ownVersion()}`,
    });
    for (const name of ["start", "most"]) {
      await t.throwsAsync(find(join(folder, name), { ...DEB, format }), { message: /: not a complete deb, rpm/ });
    }
  });
}

test("what does not fit is refused in one line", async (t) => {
  const deb = await smallPackage();
  const arm = await smallPackage({ architecture: "arm64" });
  const rows: readonly (readonly [files: Files, source: string, message: RegExp])[] = [
    [{}, "none.deb", /none\.deb: no such file or folder$/],
    [{ "a.deb": deb }, "a.deb/b", /a\.deb\/b: no such file or folder$|not a directory/],
    [{ "a.deb": "" }, "a.deb", /a\.deb: not a complete deb, rpm or tar\.gz package of tswarm;/],
    [{ "a.deb": "<html>Not Found</html>" }, "a.deb", /not a complete/],
    [{ [NAME]: arm }, NAME, /this is the deb package for arm64, but a host needs the deb package for amd64;/],
    [{ a: await smallPackage({ format: "rpm" }) }, "a", /this is the rpm package for amd64, but a host needs the deb/],
    [{ [NAME]: deb }, ".", /: the folder has no SHA256SUMS;/],
    [withChecksums({ "tswarm_1.2.3-1_arm64.deb": arm }), ".", /: SHA256SUMS lists no deb package for amd64;/],
    [withChecksums({ [NAME]: deb, "tswarm_1.2.3-2_amd64.deb": deb }), ".", /: the folder has both /],
    [{ SHA256SUMS: checksumLine(NAME, sha256(deb)) }, ".", /amd64\.deb: SHA256SUMS lists this file, but it is missing/],
    [{ ...withChecksums({ [NAME]: arm }), [NAME]: deb }, ".", /amd64\.deb: its checksum is not the one in SHA256SUMS/],
    [{ ...withChecksums({ [NAME]: arm }), [NAME]: deb }, NAME, /its checksum is not the one/],
  ];
  for (const [files, source, message] of rows) {
    const error = await t.throwsAsync(find(join(folderWith(t, files), source)), { instanceOf: ClientError, message });
    t.regex(error.message, /^--package [^\n]+$/);
  }
});
