import {
  ContainerSpec,
  ContainerSpec_DNSConfig as DnsConfig,
  ContainerSpec_Isolation as Isolation,
  ContainerSpec_Ulimit as Ulimit,
} from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { HealthConfig } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { always, listOf, objectCodec } from "./codec.js";
import { mount } from "./mount.js";
import { configReferences, secretReferences } from "./payload-reference.js";
import { privileges } from "./privileges.js";
import { bool, duration, enumCodec, int32, int64, optionalDuration, text, textMap } from "./values.js";

const healthcheck = objectCodec<HealthConfig>(() => HealthConfig.fromPartial({}), {
  Test: ["test", listOf(text)],
  Interval: ["interval", duration],
  Timeout: ["timeout", duration],
  StartPeriod: ["startPeriod", duration],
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
  Hostname: ["hostname", text],
  Env: ["env", listOf(text)],
  Dir: ["dir", text],
  User: ["user", text],
  Groups: ["groups", listOf(text)],
  Privileges: ["privileges", privileges],
  Init: ["init", always(bool)],
  StopSignal: ["stopSignal", text],
  TTY: ["tty", bool],
  OpenStdin: ["openStdin", bool],
  ReadOnly: ["readOnly", bool],
  Mounts: ["mounts", listOf(mount)],
  StopGracePeriod: ["stopGracePeriod", optionalDuration],
  Healthcheck: ["healthcheck", healthcheck],
  Hosts: ["hosts", listOf(text)],
  DNSConfig: ["dnsConfig", dnsConfig],
  Secrets: ["secrets", secretReferences],
  Configs: ["configs", configReferences],
  Isolation: ["isolation", isolation],
  Sysctls: ["sysctls", textMap],
  CapabilityAdd: ["capabilityAdd", listOf(text)],
  CapabilityDrop: ["capabilityDrop", listOf(text)],
  Ulimits: ["ulimits", listOf(ulimit)],
  OomScoreAdj: ["oomScoreAdj", int64, 46],
});
