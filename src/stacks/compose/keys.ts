/** The keys of the Compose specification, and of Docker's own Compose files: which have an effect in a cluster, and which only elsewhere. */
import { isNear } from "../../model/text/is-near.js";
import type { Field } from "./field.js";
import type { ComposeWarnings } from "./warnings.js";

export interface Keys {
  /** The keys that are read. */
  readonly read: ReadonlySet<string>;
  /** The keys that exist but have no effect in a cluster. */
  readonly ignored: ReadonlySet<string>;
}

function keys(read: string, ignored = ""): Keys {
  const split = (words: string) => new Set(words.split(" ").filter((word) => word !== ""));
  return { read: split(read), ignored: split(ignored) };
}

export const ROOT = keys("version name services networks volumes secrets configs include jobs", "models");

export const SERVICE = keys(
  "image build command entrypoint environment env_file labels label_file ports networks volumes tmpfs secrets configs credential_spec healthcheck " +
    "stop_grace_period stop_signal restart logging dns dns_search dns_opt extra_hosts hostname user working_dir tty stdin_open read_only init " +
    "cap_add cap_drop sysctls ulimits isolation oom_score_adj depends_on deploy profiles group_add pids_limit cpus mem_limit mem_reservation " +
    "memswap_limit mem_swappiness scale gpus pull_policy platform privileged devices security_opt pre_start network_mode shm_size " +
    "post_start pre_stop umask",
  "annotations attach blkio_config cgroup cgroup_parent cgroupns_mode container_name cpu_count cpu_percent cpu_period cpu_quota " +
    "cpu_rt_period cpu_rt_runtime cpu_shares cpuset develop device_cgroup_rules domainname expose external_links ipc links mac_address " +
    "models oom_kill_disable pid provider pull_refresh_after runtime storage_opt " +
    "use_api_socket userns_mode uts volume_driver volumes_from",
);

export const BUILD = keys(
  "context dockerfile dockerfile_inline args target labels secrets ssh cache_from cache_to additional_contexts platforms no_cache no_cache_filter " +
    "pull network extra_hosts shm_size ulimits isolation tags entitlements privileged",
  "provenance sbom",
);
export const BUILD_SECRET = keys("source target", "uid gid mode");

export const DEPLOY = keys(
  "mode replicas endpoint_mode labels update_config rollback_config restart_policy resources placement",
);
export const UPDATE = keys("parallelism delay failure_action monitor max_failure_ratio order");
export const RESTART = keys("condition delay max_attempts window");
export const RESOURCES = keys("limits reservations");
export const LIMITS = keys("cpus memory pids");
export const RESERVATIONS = keys("cpus memory generic_resources devices");
export const PLACEMENT = keys("constraints preferences max_replicas_per_node");
export const HEALTH = keys("test interval timeout retries start_period start_interval disable");
export const LOGGING = keys("driver options");
export const PORT = keys("target published protocol mode name host_ip", "app_protocol");
export const DEVICE = keys("source target permissions");
export const GPUS = keys("capabilities count device_ids driver", "options");
export const STEP = keys("command image user privileged working_dir environment per_replica");
export const HOOK = keys("command user privileged working_dir environment");
export const ATTACHMENT = keys(
  "aliases driver_opts use_service_name_alias",
  "gw_priority interface_name ipv4_address ipv6_address link_local_ips mac_address priority",
);
export const FILE_REFERENCE = keys("source target uid gid mode");
export const CREDENTIAL_SPEC = keys("config file registry");
export const MOUNT = keys("type source target read_only consistency bind volume tmpfs image cluster");
export const BIND = keys("propagation create_host_path recursive", "selinux");
export const VOLUME_OPTIONS = keys("nocopy subpath labels");
export const TMPFS_OPTIONS = keys("size mode");
export const NETWORK = keys(
  "name driver driver_opts attachable internal labels ipam external enable_ipv6",
  "enable_ipv4",
);
export const IPAM = keys("driver config options");
export const SUBNET = keys("subnet gateway ip_range aux_addresses");
export const VOLUME = keys("name driver driver_opts labels external", "");
export const SECRET = keys("file environment name labels external driver driver_opts template_driver");
export const CONFIG = keys("file environment content name labels external template_driver");

/**
 * Checks the keys of an object, and notes those without effect.
 * @param owner whose keys they are, for the note
 * @throws StackFileError when a key does not exist
 */
export function checkKeys(
  field: Field,
  { read, ignored }: Keys,
  notes: ComposeWarnings,
  owner: string,
  prefix = "",
): void {
  for (const key of field.keys()) {
    if (read.has(key) || key.startsWith("x-")) continue;
    if (ignored.has(key)) {
      notes.ignore(`${prefix}${key}`, owner);
      continue;
    }
    const near = [...read, ...ignored].find((known) => isNear(key, known));
    throw field.child(key)!.error(`unknown key${near === undefined ? "" : `; did you mean ${near}?`}`);
  }
}
