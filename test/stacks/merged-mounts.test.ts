/** Tests that the later of two entries for one target wins, however each is written. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files
import test from "ava";
import { containerOf } from "../../src/model/workload.js";
import { loadStack, type StackRequest } from "../../src/stacks/compose/load.js";
import { mergedFile } from "../../src/stacks/merged-file.js";

const requestOf = (...files: readonly object[]): StackRequest => ({
  name: "shop",
  files: files.map((_, at) => String(at)),
  directory: "/p",
  env: { T: "/data" },
  readFile: (path) => {
    const file = files[Number(path.slice("/p/".length))];
    if (!file) throw Object.assign(new Error(path), { code: "ENOENT" });
    return Buffer.from(JSON.stringify(file));
  },
});
const fileOf = (keys: object) => ({ services: { db: { image: "a", ...keys } } });
const mountsIn = (request: StackRequest) =>
  containerOf(loadStack(request).services.find(({ name }) => name === "db")!.spec.task)!.mounts.map(
    ({ source, target, readonly }) => `${source}:${target}${readonly ? ":ro" : ""}`,
  );

const CASES: readonly (readonly [mounts: readonly unknown[], wanted: string])[] = [
  [["./data:/data", "${D:-/mnt/disk}:/data"], "/mnt/disk:/data"],
  [["${D:-/mnt/disk}:/data", "./data:/data"], "/p/data:/data"],
  [["./data:/data", "${D:-./data}:/data:ro"], "/p/data:/data:ro"],
  [["/a:/data", "/b:${T}"], "/b:/data"],
  [["/a:/data", { type: "bind", source: "/b", target: "${T}" }], "/b:/data"],
  [["${D:-/z}:/data", "${D:-/a}:/data"], "/a:/data"],
  [["/a:/data", "${D:-/b}:/data", "/c:$T"], "/c:/data"],
  [["/a:/data/", "/b:/data"], "/b:/data"],
  [["/a:/data", "/b://data/."], "/b://data/."],
];

for (const [mounts, wanted] of CASES) {
  test(`${JSON.stringify(mounts)} gives ${wanted}`, (t) => {
    const files = mounts.map((mount) => fileOf({ volumes: [mount] }));
    const request = requestOf(...files);
    t.deepEqual(mountsIn(request), [wanted]);
    t.deepEqual(mountsIn({ ...request, meaning: "compose" }), [wanted]);
    t.deepEqual(mountsIn(requestOf(mergedFile(request))), [wanted], "stack config");
    const base = { image: "a", volumes: mounts.slice(0, -1) };
    const extended = { services: { base, db: { extends: "base", volumes: mounts.slice(-1) } } };
    t.deepEqual(mountsIn(requestOf(extended)), [wanted], "extends");
    t.deepEqual(mountsIn(requestOf(extended, fileOf({}))), [wanted], "extends, and an override without mounts");
  });
}

test("stack config keeps two mounts whose sources have the same default", (t) => {
  const request = requestOf(fileOf({ volumes: ["${A:-/x}:/a", "${B:-/x}:/b"] }));
  t.deepEqual(mountsIn(requestOf(mergedFile(request))), ["/x:/a", "/x:/b"]);
});

test("a secret or config replaces an earlier one at the same path", (t) => {
  const payloads = { one: { external: true }, two: { external: true } };
  const earlier = { ...fileOf({ secrets: ["one"], configs: ["one"] }), secrets: payloads, configs: payloads };
  const later = fileOf({
    secrets: [{ source: "two", target: "/run/secrets/one" }],
    configs: [{ source: "two", target: "/one" }],
  });
  const { secrets, configs } = containerOf(loadStack(requestOf(earlier, later)).services[0]!.spec.task)!;
  t.deepEqual([...secrets.map((one) => one.secretName), ...configs.map((one) => one.configName)], ["two", "two"]);
});
