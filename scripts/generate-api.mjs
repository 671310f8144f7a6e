// Compiles proto/ to TypeScript in src/api/generated and, with the JSON mapping, in src/api/generated-json, and to a descriptor set that the tests
// compare with the wire tables.
// Does nothing when the output is newer than every input.
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { writeAuthorizationRules } from "./authorization-rules.mjs";

const root = resolve(import.meta.dirname, "..");
const out = join(root, "src/api/generated");
const outWithJson = join(root, "src/api/generated-json");
const stamp = join(out, ".stamp");

function newest(path) {
  const stat = statSync(path);
  if (!stat.isDirectory()) return stat.mtimeMs;
  return Math.max(stat.mtimeMs, ...readdirSync(path).map((name) => newest(join(path, name))));
}

function isFresh() {
  try {
    const programs = [import.meta.filename, join(import.meta.dirname, "authorization-rules.mjs")];
    return statSync(stamp).mtimeMs >= Math.max(...[join(root, "proto"), ...programs].map(newest));
  } catch {
    return false;
  }
}

/** Services with streams, for which client classes are generated. All other calls need only the service definition. */
const WITH_CLIENTS = ["docker/swarmkit/v1/dispatcher.proto", "tswarm/v1/link.proto"];

/**
 * @param json whether to generate the functions for protobuf's JSON mapping, which only tsctl needs
 * @param clients whether to generate client classes, which import the whole gRPC library
 */
function plugin(out, { json = false, clients = false }) {
  const opt = [
    "esModuleInterop=true",
    "importSuffix=.js",
    "env=node",
    `outputServices=${json ? "none" : "grpc-js"}`,
    "oneof=unions-value",
    "forceLong=number",
    "useReadonlyTypes=true",
    `outputJsonMethods=${json}`,
    `outputClientImpl=${clients}`,
    "outputPartialMethods=true",
    "useDate=false",
    "useExactTypes=false",
    "useJsTypeOverride=true",
    "unrecognizedEnum=false",
    "exportCommonSymbols=false",
  ];
  // One process for all folders: most of its time goes into its start.
  return { local: bin("protoc-gen-ts_proto"), out, opt, strategy: "all" };
}

/** Imports that are used only for their types become type imports, so that nothing is loaded at run time. */
function importTypesAsTypes(file) {
  const text = readFileSync(file, "utf8");
  const changed = text.replace(/^import \{((?:\s*type \w+,?)+\s*)\} from/gm, (_, names) => {
    return `import type {${names.replaceAll("type ", "")}} from`;
  });
  if (changed !== text) writeFileSync(file, changed);
}

/** Lets the bundler leave out a client class that a program does not use, and gRPC with it. */
function markClientsPure(file) {
  const call = "makeGenericClientConstructor(";
  writeFileSync(file, readFileSync(file, "utf8").replaceAll(`= ${call}`, `= /* @__PURE__ */ ${call}`));
}

/**
 * Makes encoders treat an absent field as its default. Some messages are stored as JSON and encoded later, such as the results of route
 * checks in an agent's local.json. Those lack the fields that were added since they were stored, and a list or a map cannot be `optional`.
 */
function tolerateAbsentFields(file) {
  const tolerant = (encoder) =>
    encoder
      .replace(/if \((message\.\w+) !== (""|0|"0"|false)\)/g, "if (($1 ?? $2) !== $2)")
      .replace(/if \((message\.\w+)\.length !== 0\)/g, "if ($1?.length)")
      .replace(/ of (message\.\w+)\)/g, " of $1 ?? [])")
      .replace(/\.entries\((message\.\w+)\)/g, ".entries($1 ?? {})");
  writeFileSync(file, readFileSync(file, "utf8").replace(/^ {2}encode\(.*?^ {2}\},$/gms, tolerant));
}

const bin = (name) => join(root, "node_modules/.bin", name);
const run = (...args) => execFileSync(bin("buf"), args, { cwd: root, stdio: "inherit" });

if (!isFresh()) {
  for (const folder of [out, outWithJson]) {
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
  }
  const generate = (plugins, ...args) =>
    run("generate", "proto", "--template", JSON.stringify({ version: "v2", plugins }), ...args);
  // buf runs the plugins concurrently.
  generate([plugin(out, {}), plugin(outWithJson, { json: true })], "--include-imports");
  generate([plugin(out, { clients: true })], ...WITH_CLIENTS.flatMap((file) => ["--path", `proto/${file}`]));
  for (const name of readdirSync(out, { recursive: true })) {
    if (!name.endsWith(".ts")) continue;
    importTypesAsTypes(join(out, name));
    // Only tswarm's own messages gain fields.
    if (name.startsWith("tswarm/")) tolerateAbsentFields(join(out, name));
  }
  for (const file of WITH_CLIENTS) markClientsPure(join(out, file.replace(/proto$/, "ts")));
  run("build", "proto", "-o", join(out, "descriptors.binpb"));
  const image = join(out, "image.json");
  run("build", "proto", "-o", image);
  writeAuthorizationRules(image, join(out, "authorization-rules.ts"));
  rmSync(image);
  writeFileSync(stamp, "");
}
