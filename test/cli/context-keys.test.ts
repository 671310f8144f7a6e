/** Tests which files of a build context or a mounted folder count as the key of a client certificate. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import test from "ava";
import { DockerIgnore } from "../../src/cli/dockerignore.js";
import { buildFolders, clientKeysIn } from "../../src/cli/stack/context-keys.js";
import type { Build } from "../../src/rollout/stack.js";
import { makeCsr } from "../../src/security/pki/csr.js";
import { issueClientCertificate } from "../../src/security/pki/issue.js";
import { makeRootCa } from "../../src/security/pki/root-ca.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { checkoutWith, plan, running } from "../up/folder-plans.js";

const ca = makeRootCa(Date.now());
const { csrPem, keyPem: KEY } = makeCsr();
const CERTIFICATE = issueClientCertificate({
  ca,
  csr: Buffer.from(csrPem),
  clusterId: "cluster",
  clientId: "ci",
  isReadOnly: true,
  notBeforeMs: Date.now(),
  notAfterMs: Date.now() + 60_000,
});
const FILE = [KEY, CERTIFICATE, ca.certificatePem].join("\n");
const PLAIN: Build = { context: "", args: [], env: {}, dockerfile: undefined, platforms: [], bases: [] };

type Files = Readonly<Record<string, string>>;

function write(folder: string, files: Files): string {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return folder;
}

function keysOf(build: Partial<Build>, hasBuildKit = true): readonly string[] {
  return buildFolders({ ...PLAIN, ...build }, hasBuildKit).flatMap(clientKeysIn);
}

const CONTEXTS: readonly (readonly [string, Files, readonly string[]])[] = [
  ["the file as it was written", { "ci.pem": FILE }, ["ci.pem"]],
  ["a renamed copy with CRLF", { "a/b/login": FILE.replaceAll("\n", "\r\n") }, ["a/b/login"]],
  ["a key beside its certificate", { "key.pem": KEY, "tls/cert.pem": CERTIFICATE }, ["key.pem"]],
  ["tsctl's contexts", { "contexts.json": JSON.stringify({ certificate: FILE }) }, ["contexts.json"]],
  ["a value in YAML", { "ci.yaml": `key: |\n${FILE.replace(/^/gm, "  ")}` }, ["ci.yaml"]],
  ["a project's own key and certificate", { "test.pem": ca.keyPem + ca.certificatePem }, []],
  ["a certificate with another key", { "ci.pem": ca.keyPem + CERTIFICATE }, []],
  ["damaged PEM", { "ci.pem": FILE.replace(/^M/gm, "A") }, []],
  ["an ignored file", { "ci.pem": FILE, ".dockerignore": "*.pem" }, []],
  ["an ignored folder", { "keys/ci.pem": FILE, ".dockerignore": "keys" }, []],
  ["a pattern for the top only", { "keys/ci.pem": FILE, ".dockerignore": "*.pem" }, ["keys/ci.pem"]],
  ["an exception in an ignored folder", { "a/b/ci.pem": FILE, ".dockerignore": "*\n!a/*/ci.pem" }, ["a/b/ci.pem"]],
];

for (const [title, files, expected] of CONTEXTS) {
  test(`a context with ${title}`, (t) => {
    t.deepEqual(keysOf({ context: write(temporaryDirectory(t), files) }), expected);
  });
}

test("only BuildKit reads the Dockerfile's own patterns, and then no others", (t) => {
  const files = { "a.pem": FILE, "b.pem": FILE, ".dockerignore": "a.pem", "ops/web.dockerignore": "b.pem" };
  const context = write(temporaryDirectory(t), files);
  const build = { context, args: [`--file=${context}/ops/web`] };
  t.deepEqual([keysOf(build), keysOf(build, false), keysOf({ context })], [["a.pem"], ["b.pem"], ["b.pem"]]);
});

test("an additional context counts, and a link to a key does not", (t) => {
  const [context, other] = [temporaryDirectory(t), write(temporaryDirectory(t), { "ci.pem": FILE })];
  symlinkSync(join(other, "ci.pem"), join(context, "link.pem"));
  symlinkSync(other, join(context, "folder"));
  t.deepEqual(keysOf({ context }), []);
  t.deepEqual(keysOf({ context, args: [`--build-context=more=${other}`] }), ["ci.pem"]);
});

test("an ignored folder is searched only if an exception can match in it", (t) => {
  const exceptions = { "": true, "!README.md": true, "!*.go": true, "!src/a": true, "!data/a": false, "!**/a": false };
  for (const [exception, isSkipped] of Object.entries(exceptions))
    t.is(new DockerIgnore(`data\n${exception}`).ignoresAllIn("data"), isSkipped, exception);
});

test("a mounted folder does not travel with a key, but the file itself and what is deployed do", (t) => {
  const directory = write(checkoutWith(t, "site/index.html"), { "site/ci.pem": FILE });
  const mounts = { web: ["./site:/site:ro"] };
  const refused = plan(directory, mounts);
  t.regex(refused.stack.obstacles!.join(), /^cannot send \.\/site, because its file ci\.pem contains the key/);
  t.deepEqual(plan(directory, { web: ["./site/ci.pem:/ci.pem:ro"] }).stack.obstacles, []);
  t.deepEqual(plan(directory, mounts, running(refused)).stack.obstacles, []);
  const copied = plan(directory, { web: ["./site:/site"] }, { says: { "./site": "copy-once" } });
  t.regex(copied.stack.obstacles!.join(), /contains the key of a client certificate/);
});
