/** Reads what a service runs, and how its containers are set up. */

import {
  type ContainerSpec,
  ContainerSpec as ContainerSpecCodec,
  ContainerSpec_Isolation as Isolation,
  type ContainerSpec_Ulimit as Ulimit,
} from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { ConfigReference, HealthConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import { UMASK_LABEL } from "../../model/labels/spec-labels.js";
import { capabilityName } from "../../model/process/process-rules.js";
import type { Meaning } from "../../model/stacks/compose-meaning.js";
import { compareBytes } from "../../model/text/format.js";
import { readEnvironment, readVariableFile } from "./environment.js";
import { readRightsLabels, readSecurityOptions } from "./extra-rights.js";
import type { Field } from "./field.js";
import { CREDENTIAL_SPEC, checkKeys, HEALTH } from "./keys.js";
import { FolderPayloads } from "./meaning/folder-payloads.js";
import { type MountContext, readMounts, withSharedMemory } from "./mounts.js";
import type { Networks } from "./networks.js";
import type { Payloads } from "./payloads.js";
import type { PublishedPorts } from "./ports.js";
import type { ProjectReader } from "./project.js";
import type { ComposeWarnings } from "./warnings.js";

/** The definitions of a stack that its services refer to. */
export interface StackContext extends Omit<MountContext, "service"> {
  readonly meaning?: Meaning | undefined;
  /** The section with all services. */
  readonly services?: Field | undefined;
  readonly reader: ProjectReader;
  readonly networks: Networks;
  readonly secrets: Payloads;
  readonly configs: Payloads;
  readonly publishedPorts: PublishedPorts;
}

const ISOLATIONS = {
  default: Isolation.ISOLATION_DEFAULT,
  process: Isolation.ISOLATION_PROCESS,
  hyperv: Isolation.ISOLATION_HYPERV,
} as const;
/** The kernel's bound on oom_score_adj in both directions; see proc(5). */
const MAX_OOM_SCORE = 1000;
const MAX_UMASK = 0o777;

/** Reads the container of a service, without its image. @param name the service's name in the file */
export function readContainer(service: Field, name: string, context: StackContext): ContainerSpec {
  const { notes, names, reader, secrets } = context;
  const get = (key: string) => service.get(key);
  const [dns, search, dnsOptions] = ["dns", "dns_search", "dns_opt"].map((key) =>
    withoutEmpty(get(key)?.list("orOne") ?? []).map((one) => one.text()),
  );
  const hasDns = [dns, search, dnsOptions].some((list) => list!.length > 0);
  const pids = get("deploy")?.get("resources")?.get("limits")?.get("pids") ?? get("pids_limit");
  const folders = context.meaning && new FolderPayloads(reader, { ...context, service: name });
  const container = ContainerSpecCodec.fromPartial({
    labels: names.labels({
      ...readLabels(service, context),
      ...readRightsLabels(service, name, notes),
      ...readUmaskLabel(get("umask"), name, notes),
    }),
    command: get("entrypoint")?.words(),
    args: get("command")?.words(),
    hostname: get("hostname")?.text(),
    env: readEnvironment(service, reader, notes),
    dir: get("working_dir")?.text(),
    user: get("user")?.text(),
    groups: get("group_add")?.texts(),
    privileges: {
      ...readSecurityOptions(get("security_opt"), reader),
      credentialSpec: readCredentialSpec(get("credential_spec"), name, context),
    },
    init: get("init")?.flag(),
    tty: get("tty")?.flag(),
    openStdin: get("stdin_open")?.flag(),
    readOnly: get("read_only")?.flag(),
    stopSignal: get("stop_signal")?.text(),
    stopGracePeriod: get("stop_grace_period")?.duration(),
    mounts: withSharedMemory(
      readMounts(get("volumes"), get("tmpfs"), { ...context, service: name }),
      service,
      name,
      notes,
    ),
    secrets: secrets
      .readReferences(get("secrets"), name, folders)
      .map((one) => ({ secretId: "", secretName: one.name, target: one.target })),
    configs: readConfigs(service, name, context, folders),
    hosts: readHosts(get("extra_hosts")),
    dnsConfig: hasDns ? { nameservers: dns!, search: search!, options: dnsOptions! } : undefined,
    healthcheck: readHealth(get("healthcheck"), name, notes),
    isolation: get("isolation")?.oneOf(ISOLATIONS),
    // Compose has -1 for no limit, and the cluster 0.
    pidsLimit: Math.max(pids?.whole(-1) ?? 0, 0),
    sysctls: get("sysctls")?.labels(),
    ...readCapabilities(get("cap_add"), get("cap_drop")),
    ulimits: readUlimits(get("ulimits")),
    oomScoreAdj: get("oom_score_adj")?.whole(-MAX_OOM_SCORE, MAX_OOM_SCORE),
  });
  return folders ? { ...container, mounts: folders.addTo(container.mounts) } : container;
}

/** Reads the configs of a service: its files, and the one that holds its Windows credential spec. */
function readConfigs(
  service: Field,
  name: string,
  { configs }: StackContext,
  folders?: FolderPayloads,
): ConfigReference[] {
  const files: ConfigReference[] = configs
    .readReferences(service.get("configs"), name, folders)
    .map((one) => ({ configId: "", configName: one.name, target: one.target }));
  const credentials = service.get("credential_spec")?.get("config");
  if (!credentials) return files;
  const configName = configs.nameOfUsed(credentials.text(), credentials);
  const all = [...files, { configId: "", configName, target: { $case: "runtime", value: {} } } as const];
  return all.sort((a, b) => compareBytes(a.configName, b.configName));
}

function readLabels(service: Field, { reader, notes }: StackContext): Record<string, string> {
  const labels: Record<string, string> = {};
  for (const field of service.get("label_file")?.list("orOne") ?? []) {
    Object.assign(labels, Object.fromEntries(readVariableFile(field, reader, notes, { isOfLabels: true })));
  }
  return Object.assign(labels, service.get("labels")?.labels());
}

/** As Compose does, it takes a number without a leading 0 for a decimal one, even in quotes. */
function readUmaskLabel(field: Field | undefined, service: string, notes: ComposeWarnings): Record<string, string> {
  if (!field) return {};
  const text = field.text().trim();
  const mask = /^(?:0o?[0-7]+|0|[1-9]\d*)$/.test(text) ? Number(text.replace(/^0(?=\d)/, "0o")) : Number.NaN;
  if (!(mask <= MAX_UMASK)) throw field.wrong("is not a umask; use an octal number such as 027");
  const octal = mask.toString(8).padStart(4, "0");
  if (/^[1-7][0-7]+$/.test(text)) {
    notes.warn(
      `service ${service}: as with Compose, the umask ${text} is decimal and means ${octal}; for an octal number, write 0${text}`,
    );
  }
  return { [UMASK_LABEL]: octal };
}

function readCapabilities(add: Field | undefined, drop: Field | undefined) {
  const read = (field: Field | undefined) =>
    (field?.list() ?? []).map((one) => {
      const name = capabilityName(one.text().trim());
      if (!name) throw one.wrong("is not a capability; use a name such as NET_ADMIN, or ALL");
      return name;
    });
  const capabilityAdd = [...new Set(read(add))].sort(compareBytes);
  const capabilityDrop = [...new Set(read(drop))].filter((name) => !capabilityAdd.includes(name)).sort(compareBytes);
  return { capabilityAdd, capabilityDrop };
}

function readUlimits(field: Field | undefined): Ulimit[] {
  const limits = (field?.entries() ?? []).map(([name, limit]) => {
    const value = (key: string) => {
      const one = limit.isMapping ? limit.get(key) : limit;
      if (!one) throw limit.error(`the limit has no ${key}; give one number, or both soft and hard`);
      return one.whole(-1);
    };
    return { name, soft: value("soft"), hard: value("hard") };
  });
  return limits.sort((a, b) => compareBytes(a.name, b.name));
}

/** Leaves out what a variable without a value has made empty, as Docker does. */
function withoutEmpty(fields: readonly Field[]): readonly Field[] {
  return fields.filter((field) => field.text().trim() !== "");
}

/** Reads `host:address` or `host=address` into the lines of a hosts file. */
function readHosts(field: Field | undefined): string[] {
  if (!field) return [];
  const lines = (host: string, addresses: string) =>
    addresses.split(",").map((address) => `${address.trim().replace(/^\[(.*)\]$/, "$1")} ${host.trim()}`);
  if (!field.isList) {
    return field
      .entries()
      .sort(([a], [b]) => compareBytes(a, b))
      .flatMap(([host, addresses]) => addresses.texts("orOne").flatMap((one) => lines(host, one)));
  }
  return withoutEmpty(field.list()).flatMap((one) => {
    const [, host, address] = /^([^:=]+)[:=](.+)$/.exec(one.text()) ?? [];
    if (host === undefined || address === undefined) throw one.wrong("is not a host entry; use NAME:ADDRESS");
    return lines(host, address);
  });
}

function readCredentialSpec(field: Field | undefined, service: string, { notes, configs }: StackContext) {
  if (!field) return undefined;
  checkKeys(field, CREDENTIAL_SPEC, notes, service, "credential_spec.");
  const [config, file, registry] = ["config", "file", "registry"].map((key) => field.get(key));
  if ([config, file, registry].filter(Boolean).length !== 1) {
    throw field.error("exactly one of config, file and registry must be set");
  }
  if (config) return { source: { $case: "config", value: configs.nameOfUsed(config.text(), config) } } as const;
  if (file) return { source: { $case: "file", value: file.text() } } as const;
  return { source: { $case: "registry", value: registry!.text() } } as const;
}

/** The largest number of health check retries, which is an int32 on the wire. */
const MAX_RETRIES = 2 ** 31 - 1;

/** Reads the health check of a service. */
export function readHealth(
  field: Field | undefined,
  service: string,
  notes: ComposeWarnings,
): HealthConfig | undefined {
  if (!field) return undefined;
  checkKeys(field, HEALTH, notes, service, "healthcheck.");
  const test = field.get("test");
  const words = test === undefined ? [] : test.isList ? test.texts() : ["CMD-SHELL", test.text()];
  const isDisabled = field.get("disable")?.flag() ?? false;
  if (test?.isList && words.length > 0 && !["NONE", "CMD", "CMD-SHELL"].includes(words[0]!)) {
    throw test.error("the list must start with CMD, CMD-SHELL or NONE; use [CMD, curl, …]");
  }
  return {
    test: isDisabled ? ["NONE"] : words,
    interval: field.get("interval")?.duration(),
    timeout: field.get("timeout")?.duration(),
    retries: field.get("retries")?.whole(0, MAX_RETRIES) ?? 0,
    startPeriod: field.get("start_period")?.duration(),
    startInterval: field.get("start_interval")?.duration(),
  };
}
