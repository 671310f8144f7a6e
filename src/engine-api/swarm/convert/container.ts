import {
  ContainerSpec,
  ContainerSpec_DNSConfig as DnsConfig,
  ContainerSpec_Isolation as Isolation,
  ContainerSpec_Ulimit as Ulimit,
} from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { HealthConfig } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { always, group, listOf, objectCodec } from "./codec.js";
import { mount } from "./mount.js";
import { configReferences, secretReferences } from "./payload-reference.js";
import { privileges } from "./privileges.js";
import { bool, duration, enumCodec, int32, int64, optionalDuration, text, textMap } from "./values.js";

const healthcheck = objectCodec<HealthConfig>(() => HealthConfig.fromPartial({}), {
  Test: ["test", listOf(text)],
  Interval: ["interval", duration],
  Timeout: ["timeout", duration],
  StartPeriod: ["startPeriod", duration, 29],
  StartInterval: ["startInterval", duration, 44],
  Retries: ["retries", int32],
});

const dnsConfig = objectCodec<DnsConfig>(() => DnsConfig.fromPartial({}), {
  Nameservers: ["nameservers", listOf(text)],
  Search: ["search", listOf(text)],
  Options: ["options", listOf(text)],
});

const ulimit = objectCodec<Ulimit>(() => Ulimit.fromPartial({}), {
  Name: ["name", always(text)],
  Hard: ["hard", always(int64)],
  Soft: ["soft", always(int64)],
});

const isolation = enumCodec<Isolation>(
  {
    [Isolation.ISOLATION_DEFAULT]: "default",
    [Isolation.ISOLATION_PROCESS]: "process",
    [Isolation.ISOLATION_HYPERV]: "hyperv",
  },
  (word) => `invalid Isolation: "${word}"`,
);

/** The codec of ContainerSpec. It omits the pids limit, which the API has under `Resources`. */
export const containerSpec = objectCodec<ContainerSpec>(() => ContainerSpec.fromPartial({}), {
  Image: ["image", text],
  Labels: ["labels", textMap],
  Command: ["command", listOf(text)],
  Args: ["args", listOf(text)],
  Hostname: ["hostname", text, 25],
  Env: ["env", listOf(text)],
  Dir: ["dir", text],
  User: ["user", text],
  Groups: ["groups", listOf(text), 25],
  Privileges: ["privileges", group(privileges), 29],
  Init: ["init", always(bool), 37],
  StopSignal: ["stopSignal", text, 28],
  TTY: ["tty", bool, 25],
  OpenStdin: ["openStdin", bool, 25],
  ReadOnly: ["readOnly", bool, 28],
  Mounts: ["mounts", listOf(mount, (one, stored) => one.target === stored.target && one.type === stored.type)],
  StopGracePeriod: ["stopGracePeriod", optionalDuration],
  Healthcheck: ["healthcheck", healthcheck, 25],
  Hosts: ["hosts", listOf(text), 25],
  DNSConfig: ["dnsConfig", dnsConfig, 25],
  Secrets: ["secrets", secretReferences, 25],
  Configs: ["configs", configReferences, 30],
  Isolation: ["isolation", isolation, 35],
  Sysctls: ["sysctls", textMap, 40],
  CapabilityAdd: ["capabilityAdd", listOf(text), 41],
  CapabilityDrop: ["capabilityDrop", listOf(text), 41],
  Ulimits: ["ulimits", listOf(ulimit), 41],
  OomScoreAdj: ["oomScoreAdj", int64, 46],
});
