/** Reads `build` into the arguments of `docker build`. */
import { attempt } from "../../async/attempt.js";
import { readPlatform } from "../../model/text/platform.js";
import type { Build } from "../../rollout/stack.js";
import type { Field } from "./field.js";
import { BUILD, BUILD_SECRET, checkKeys } from "./keys.js";
import { StackFileError } from "./node.js";
import { absolutePath } from "./project.js";
import type { ComposeWarnings } from "./warnings.js";

/** Matches a context that is not a folder: a Git repository, an archive or an image. */
const REMOTE = /^(?:[a-z][a-z0-9+.-]*:\/\/|git@|github\.com\/)/;
const SERVICE_PREFIX = "service:";

/** The keys that become a flag with the same value, or one for each value of a list. */
const TEXT_FLAGS = {
  target: "--target",
  network: "--network",
  isolation: "--isolation",
  tags: "--tag",
  cache_from: "--cache-from",
  cache_to: "--cache-to",
  no_cache_filter: "--no-cache-filter",
  entitlements: "--allow",
};
const SWITCHES = { no_cache: "--no-cache", pull: "--pull", privileged: "--allow=security.insecure" };

/** @param secrets the file's top-level `secrets` @throws StackFileError */
export function readBuild(field: Field, service: string, secrets: Field | undefined, notes: ComposeWarnings): Build {
  const get = (key: string) => (field.isMapping ? field.get(key) : undefined);
  if (field.isMapping) checkKeys(field, BUILD, notes, service, "build.");
  const given = field.isMapping ? get("context") : field;
  const context = located(given?.text() || ".", given ?? field);
  const file = get("dockerfile")?.text();
  const inline = get("dockerfile_inline");
  if (file && inline) throw inline.error("cannot be combined with dockerfile; remove one of the two");
  const dockerfile = inline ? "-" : file && (REMOTE.test(context) ? file : absolutePath(file, context));
  const contexts = [...(get("additional_contexts")?.pairs() ?? [])].map(([name, pair]) => {
    if (!pair.value) throw pair.field.error("the build context has no path; use NAME=PATH");
    return { name, value: pair.value, field: pair.field };
  });
  const isOfService = ({ value }: { value: string }) => value.startsWith(SERVICE_PREFIX);
  const env: Record<string, string> = {};
  const flags = (flag: string, values: readonly (string | undefined)[] = []) =>
    values.filter(Boolean).map((value) => `${flag}=${value}`);
  const args = [
    ...flags("--file", [dockerfile]),
    ...Object.entries(TEXT_FLAGS).flatMap(([key, flag]) => flags(flag, get(key)?.texts("orOne"))),
    ...Object.entries(SWITCHES).flatMap(([key, flag]) => (get(key)?.flag() ? flag : [])),
    ...flags("--build-arg", readArguments(get("args"))),
    ...flags(
      "--label",
      Object.entries(get("labels")?.labels() ?? {}).map((pair) => pair.join("=")),
    ),
    ...flags("--shm-size", [get("shm_size")?.bytes().toString()]),
    ...flags("--add-host", readHosts(get("extra_hosts"))),
    ...flags(
      "--ulimit",
      get("ulimits")
        ?.entries()
        .map(([name, limit]) => `${name}=${readLimit(limit)}`),
    ),
    ...flags("--ssh", readSsh(get("ssh"))),
    ...flags(
      "--secret",
      get("secrets")
        ?.list()
        .map((one) => readSecret(one, secrets, env, service, notes)),
    ),
    ...flags(
      "--build-context",
      contexts.filter((one) => !isOfService(one)).map((one) => `${one.name}=${located(one.value, one.field)}`),
    ),
  ];
  const platforms = (get("platforms")?.list("orOne") ?? []).map((one) => {
    const platform = readPlatform(one.text());
    if (!platform) throw one.wrong("is not a platform; use OS/ARCHITECTURE such as linux/amd64");
    return platform;
  });
  const bases = contexts
    .filter(isOfService)
    .map(({ name, value }) => ({ name, service: value.slice(SERVICE_PREFIX.length) }));
  return { context, args, env, platforms, bases, dockerfile: inline?.text() };
}

/** Lists the keys of the secrets that only builds use. They stay on this machine. */
export function secretsOnlyOfBuilds(services: Field | undefined): readonly string[] {
  // Nothing else reads a build that is not asked for, or a service of another profile, so they may be wrong.
  const named = (of: (service: Field) => Field | undefined) =>
    (services?.entries() ?? []).flatMap(
      ([, service]) => attempt(() => of(service)?.get("secrets")?.list().map(sourceOf), StackFileError) ?? [],
    );
  const ofBuilds = named((service) => service.get("build"));
  const ofTasks = ofBuilds.length === 0 ? [] : named((service) => service);
  return ofBuilds.filter((key) => !ofTasks.includes(key));
}

/** Makes a path absolute. A relative one begins in the folder of its file. */
function located(text: string, { node: { source } }: Field): string {
  const home = source.variables.get("HOME");
  const path = home === undefined ? text : text.replace(/^~(?=\/|$)/, () => home);
  return REMOTE.test(text) ? text : absolutePath(path, source.directory);
}

/** An argument without a value has that of the variable, and is left out if there is none. */
function readArguments(field: Field | undefined): readonly string[] {
  return [...(field?.pairs() ?? [])].flatMap(([name, pair]) => {
    const value = pair.value ?? pair.field.node.source.variables.ofBareName(name);
    return value === undefined ? [] : `${name}=${value}`;
  });
}

function readHosts(field: Field | undefined): readonly string[] | undefined {
  if (!field?.isMapping) return field?.texts("orOne").map((text) => text.replace("=", ":"));
  return field.entries().flatMap(([host, addresses]) => addresses.texts("orOne").map((one) => `${host}:${one}`));
}

function readLimit(field: Field): string {
  if (!field.isMapping) return String(field.whole(-1));
  const soft = field.get("soft");
  const hard = field.get("hard");
  if (!soft || !hard) throw field.error('the limit needs both "soft:" and "hard:"');
  return `${soft.whole(-1)}:${hard.whole(-1)}`;
}

function readSsh(field: Field | undefined): readonly string[] | undefined {
  if (!field?.isList && !field?.isMapping) return field?.texts("orOne");
  return [...field.pairs()].map(([id, { value, field: one }]) =>
    value ? `${id}=${value.split(",").map((path) => located(path, one))}` : id,
  );
}

function sourceOf(reference: Field): string {
  return reference.isMapping ? reference.textOf("source") : reference.text();
}

/** @param env gets the value of a secret that is a variable, which must not be on a command line */
function readSecret(
  reference: Field,
  section: Field | undefined,
  env: Record<string, string>,
  service: string,
  notes: ComposeWarnings,
): string {
  if (reference.isMapping) checkKeys(reference, BUILD_SECRET, notes, service, "build.secrets.");
  const source = sourceOf(reference);
  if (source === "") throw reference.error('the secret has no source; add "source: NAME"');
  const secret = section?.child(source);
  if (!secret)
    throw reference.error(`secret ${source} is not defined; add "${source}:" under the top-level key "secrets:"`);
  const id = `id=${(reference.isMapping && reference.textOf("target")) || source}`;
  const file = secret.get("file");
  const variable = secret.get("environment");
  if (file) return csv([id, `src=${located(file.text(), file)}`]);
  if (!variable)
    throw reference.error(
      `a build cannot read secret ${source} from the cluster; define the secret with "file:" or "environment:"`,
    );
  const value = variable.node.source.variables.use(variable.text());
  if (value === undefined) throw variable.error(`the variable ${variable.text()} is not set`);
  const name = `TSWARM_BUILD_SECRET_${Object.keys(env).length}`;
  env[name] = value;
  return csv([id, `env=${name}`]);
}

function csv(fields: readonly string[]): string {
  return fields.map((text) => (/[",\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text)).join(",");
}
