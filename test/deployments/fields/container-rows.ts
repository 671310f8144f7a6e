/** The rows for what a container runs, and with which rights and limits. */
import { inContainer, inDeploy, inTask, MIB, type Row, SECOND, type Setting } from "./row.js";

/** A profile that forbids one system call. */
export const SECCOMP = {
  defaultAction: "SCMP_ACT_ALLOW",
  syscalls: [{ names: ["symlink", "symlinkat"], action: "SCMP_ACT_ERRNO" }],
};
const ENTRYPOINT = ["/bin/serve", "first word"];
const privileges = (Privileges: object): object => inContainer({ Privileges });
const hostConfig = (HostConfig: object): object => ({ HostConfig });
/** Prints the file of a control group, of version 2 or else of version 1. */
const cgroup = (two: string, one: string): string =>
  `cat /sys/fs/cgroup/${two} 2>/dev/null || cat /sys/fs/cgroup/${one}`;

export function commandRows({ tag }: Setting): readonly Row[] {
  return [
    {
      fields: "container.image container.pull_options.registry_auth annotations.name",
      // Every service has a name, and its image from a registry that demands a password.
      tsctl: [],
      compose: {},
      api: {},
      probe: ["cat /release", /^from the registry$/],
      inspect: { Config: { Labels: { "com.docker.swarm.service.name": `${tag}-main_s` } } },
    },
    {
      fields: "container.command container.args",
      tsctl: ["--entrypoint", '/bin/serve "first word"', "--args", '"second word"'],
      compose: { entrypoint: ENTRYPOINT, command: ["second word"] },
      api: inContainer({ Command: ENTRYPOINT, Args: ["second word"] }),
      probe: ["cat /dev/shm/arguments", /^first word\|second word$/],
    },
    {
      fields: "container.env annotations.labels",
      tsctl: ["--label", "tier=front", "--env", 'TIER={{index .Service.Labels "tier"}}'],
      compose: { environment: { TIER: '{{index .Service.Labels "tier"}}' }, deploy: { labels: { tier: "front" } } },
      api: { Labels: { tier: "front" }, ...inContainer({ Env: ['TIER={{index .Service.Labels "tier"}}'] }) },
      probe: ["echo $TIER", /^front$/],
    },
    {
      fields: "container.labels",
      tsctl: ["--container-label", "color=red"],
      compose: { labels: { color: "red" } },
      api: inContainer({ Labels: { color: "red" } }),
      inspect: { Config: { Labels: { color: "red" } } },
    },
    {
      fields: "container.dir container.user container.groups",
      tsctl: ["--workdir", "/bin", "--user", "1234:2345", "--group", "3456"],
      compose: { working_dir: "/bin", user: "1234:2345", group_add: [3456] },
      api: inContainer({ Dir: "/bin", User: "1234:2345", Groups: ["3456"] }),
      probe: ["echo $PWD $(id -u) $(id -G)", /^\/bin 1234 2345 3456$/],
    },
    {
      fields: "container.init container.tty",
      tsctl: ["--init", "--tty"],
      compose: { init: true, tty: true },
      api: inContainer({ Init: true, TTY: true }),
      probe: ["cat /proc/1/comm; readlink /proc/1/fd/1", /^docker-init\n\/dev\/pts\/0$/],
    },
    {
      fields: "container.open_stdin",
      tsctl: null,
      compose: { stdin_open: true },
      api: inContainer({ OpenStdin: true }),
      inspect: { Config: { OpenStdin: true } },
    },
    {
      fields: "container.read_only",
      tsctl: ["--read-only"],
      compose: { read_only: true },
      api: inContainer({ ReadOnly: true }),
      probe: ["touch /tmp/file", /Read-only file system/],
    },
    {
      fields: "container.stop_signal container.stop_grace_period",
      tsctl: ["--stop-signal", "SIGUSR1", "--stop-grace-period", "3s"],
      compose: { stop_signal: "SIGUSR1", stop_grace_period: "3s" },
      api: inContainer({ StopSignal: "SIGUSR1", StopGracePeriod: 3 * SECOND }),
      inspect: { Config: { StopSignal: "SIGUSR1", StopTimeout: 3 } },
    },
    {
      fields: ["test", "interval", "timeout", "retries", "start_period", "start_interval"]
        .map((name) => `container.healthcheck.${name}`)
        .join(" "),
      // Without the start interval, the task would not run for an hour.
      tsctl: [
        ...["--health-cmd", "touch /dev/shm/checked", "--health-interval", "1h", "--health-timeout", "50s"],
        ...["--health-retries", "7", "--health-start-period", "2h", "--health-start-interval", "300ms"],
      ],
      compose: {
        healthcheck: {
          test: "touch /dev/shm/checked",
          interval: "1h",
          timeout: "50s",
          retries: 7,
          start_period: "2h",
          start_interval: "300ms",
        },
      },
      api: inContainer({
        Healthcheck: {
          Test: ["CMD-SHELL", "touch /dev/shm/checked"],
          Interval: 3600 * SECOND,
          Timeout: 50 * SECOND,
          Retries: 7,
          StartPeriod: 7200 * SECOND,
          StartInterval: 0.3 * SECOND,
        },
      }),
      probe: ["ls /dev/shm/checked", /^\/dev\/shm\/checked$/],
      inspect: {
        Config: {
          Healthcheck: { Interval: 3600 * SECOND, Timeout: 50 * SECOND, Retries: 7, StartPeriod: 7200 * SECOND },
        },
      },
    },
    {
      fields: "task.log_driver.options",
      tsctl: ["--log-opt", "max-size=3m"],
      compose: { logging: { options: { "max-size": "3m" } } },
      api: inTask({ LogDriver: { Options: { "max-size": "3m" } } }),
      inspect: hostConfig({ LogConfig: { Type: "json-file", Config: { "max-size": "3m" } } }),
    },
    {
      fields: "task.log_driver.name",
      service: "rights",
      tsctl: ["--log-driver", "local"],
      compose: { logging: { driver: "local" } },
      api: inTask({ LogDriver: { Name: "local" } }),
      inspect: hostConfig({ LogConfig: { Type: "local" } }),
    },
    {
      fields: "container.isolation",
      tsctl: ["--isolation", "hyperv"],
      compose: { isolation: "hyperv" },
      api: inContainer({ Isolation: "hyperv" }),
      refused: /isolation.* Windows/,
    },
  ];
}

export function limitRows({ network }: Setting): readonly Row[] {
  const limits = (Limits: object): object => inTask({ Resources: { Limits } });
  return [
    {
      fields: "task.resources.limits.nano_cpus task.resources.limits.memory_bytes container.pidsLimit",
      tsctl: ["--limit-cpu", "1.5", "--limit-memory", "64M", "--limit-pids", "99"],
      compose: inDeploy({ resources: { limits: { cpus: 1.5, memory: "64M", pids: 99 } } }),
      api: limits({ NanoCPUs: 1.5e9, MemoryBytes: 64 * MIB, Pids: 99 }),
      probe: [
        [
          cgroup("cpu.max", "cpu/cpu.cfs_quota_us"),
          cgroup("memory.max", "memory/memory.limit_in_bytes"),
          cgroup("pids.max", "pids/pids.max"),
        ].join(";"),
        /^150000.*\n67108864\n99$/,
      ],
    },
    {
      fields: "task.resources.swap_bytes task.resources.memory_swappiness",
      tsctl: ["--memory-swap", "16M", "--memory-swappiness", "7"],
      compose: { memswap_limit: "80M", mem_swappiness: 7 },
      api: inTask({ Resources: { SwapBytes: 16 * MIB, MemorySwappiness: 7 } }),
      // Control groups of version 2 have no swappiness.
      probe: [
        `${cgroup("memory.swap.max", "memory/memory.memsw.limit_in_bytes")}; cat /sys/fs/cgroup/memory/memory.swappiness 2>/dev/null`,
        /^(?:16777216|83886080\n7)$/,
      ],
    },
    {
      fields: "task.resources.reservations.memory_bytes",
      tsctl: ["--reserve-memory", "8M"],
      compose: inDeploy({ resources: { reservations: { memory: "8M" } } }),
      api: inTask({ Resources: { Reservations: { MemoryBytes: 8 * MIB } } }),
      inspect: hostConfig({ MemoryReservation: 8 * MIB }),
    },
    {
      fields: ["kind", "value"]
        .map((name) => `task.resources.reservations.generic.discrete_resource_spec.${name}`)
        .join(" "),
      tsctl: ["--generic-resource", "fpga=2"],
      compose: inDeploy({
        resources: { reservations: { generic_resources: [{ discrete_resource_spec: { kind: "fpga", value: 2 } }] } },
      }),
      api: inTask({
        Resources: { Reservations: { GenericResources: [{ DiscreteResourceSpec: { Kind: "fpga", Value: 2 } }] } },
      }),
      probe: ["echo $DOCKER_RESOURCE_FPGA", /^2$/],
    },
    {
      fields: ["kind", "value"]
        .map((name) => `task.resources.reservations.generic.named_resource_spec.${name}`)
        .join(" "),
      tsctl: null,
      compose: null,
      api: inTask({
        Resources: { Reservations: { GenericResources: [{ NamedResourceSpec: { Kind: "card", Value: network } }] } },
      }),
      probe: ["echo $DOCKER_RESOURCE_CARD", new RegExp(`^${network}$`)],
    },
    {
      fields: "container.ulimits.name container.ulimits.soft container.ulimits.hard",
      tsctl: ["--ulimit", "nofile=500:600"],
      compose: { ulimits: { nofile: { soft: 500, hard: 600 } } },
      api: inContainer({ Ulimits: [{ Name: "nofile", Soft: 500, Hard: 600 }] }),
      probe: ["grep 'open files' /proc/1/limits", / 500 +600 /],
    },
    {
      fields: "container.oom_score_adj",
      tsctl: ["--oom-score-adj", "321"],
      compose: { oom_score_adj: 321 },
      api: inContainer({ OomScoreAdj: 321 }),
      probe: ["cat /proc/1/oom_score_adj", /^321$/],
    },
    {
      fields: "container.sysctls",
      tsctl: ["--sysctl", "kernel.msgmax=4321"],
      compose: { sysctls: { "kernel.msgmax": 4321 } },
      api: inContainer({ Sysctls: { "kernel.msgmax": "4321" } }),
      probe: ["cat /proc/sys/kernel/msgmax", /^4321$/],
    },
    {
      fields: "container.sysctls",
      tsctl: ["--sysctl", "net.core.somaxconn=321"],
      compose: { sysctls: { "net.core.somaxconn": 321 } },
      api: inContainer({ Sysctls: { "net.core.somaxconn": "321" } }),
      refused: network === "host" && /sysctl "net.core.somaxconn" not allowed in host network/,
      probe: ["cat /proc/sys/net/core/somaxconn", /^321$/],
    },
  ];
}

export function rightsRows({ folder }: Setting): readonly Row[] {
  const option = (text: string): Pick<Row, "tsctl" | "compose"> => ({
    tsctl: ["--security-opt", text],
    compose: { security_opt: [text] },
  });
  const context = { user: "u", role: "r", type: "t", level: "s0" };
  const labels = Object.entries(context).map(([part, value]) => `label=${part}:${value}`);
  const securityOption =
    (wanted: string): Row["check"] =>
    async ({ engine, name }) => {
      const [{ Id } = { Id: "" }] = await engine<{ Id: string }[]>(`/containers/json?filters={"name":["${name}"]}`);
      const { HostConfig } = await engine<{ HostConfig: { SecurityOpt: string[] } }>(`/containers/${Id}/json`);
      if (!HostConfig.SecurityOpt.join(" ").includes(wanted))
        throw new Error(`${HostConfig.SecurityOpt} lacks ${wanted}`);
    };
  return [
    {
      fields: "container.capability_add container.capability_drop",
      tsctl: ["--cap-drop", "ALL", "--cap-add", "NET_ADMIN"],
      compose: { cap_drop: ["ALL"], cap_add: ["NET_ADMIN"] },
      api: inContainer({ CapabilityDrop: ["ALL"], CapabilityAdd: ["CAP_NET_ADMIN"] }),
      probe: ["grep CapBnd /proc/1/status", /\t0+1000$/],
    },
    {
      fields: "container.privileges.no_new_privileges",
      ...option("no-new-privileges:true"),
      api: privileges({ NoNewPrivileges: true }),
      probe: ["grep NoNewPrivs /proc/1/status", /\t1$/],
    },
    {
      fields: "container.privileges.seccomp.mode container.privileges.seccomp.profile",
      ...option(`seccomp=${folder}/seccomp.json`),
      api: privileges({ Seccomp: { Mode: "custom", Profile: btoa(JSON.stringify(SECCOMP)) } }),
      probe: ["ln -s a /dev/shm/link", /not permitted/],
    },
    // Few machines have these two security modules, so the tests end at the engine.
    {
      fields: "container.privileges.apparmor.mode",
      ...option("apparmor=unconfined"),
      api: privileges({ AppArmor: { Mode: "disabled" } }),
      check: securityOption("apparmor=unconfined"),
    },
    {
      fields: "container.privileges.selinux_context.disable",
      ...option("label=disable"),
      api: privileges({ SELinuxContext: { Disable: true } }),
      check: securityOption("label=disable"),
    },
    {
      fields: Object.keys(context)
        .map((part) => `container.privileges.selinux_context.${part}`)
        .join(" "),
      service: "rights",
      tsctl: labels.flatMap((text) => ["--security-opt", text]),
      compose: { security_opt: labels },
      api: privileges({ SELinuxContext: context }),
      check: securityOption(labels.join(" ")),
    },
    ...(["file", "registry", "config"] as const).map((source) => ({
      fields: `container.privileges.credential_spec.${source}${source === "config" ? " container.configs.runtime" : ""}`,
      tsctl: ["--credential-spec", `${source}://site`],
      compose: { credential_spec: { [source]: "site" }, $: { configs: { site: { external: true } } } },
      api: privileges({ CredentialSpec: { [source]: "site" } }),
      refused: /credential.spec.* Windows/,
    })),
    {
      fields: "container.labels",
      tsctl: ["--device", "/dev/zero:/dev/mine:r"],
      compose: { devices: ["/dev/zero:/dev/mine:r"] },
      api: inContainer({ Labels: { "com.tswarm.devices": "/dev/zero:/dev/mine:r" } }),
      probe: ["head -c 3 /dev/mine | wc -c", /^3$/],
    },
    {
      fields: "container.labels",
      service: "privileged",
      isOnOneNetwork: true,
      tsctl: ["--privileged"],
      compose: { privileged: true },
      api: inContainer({ Labels: { "com.tswarm.privileged": "true" } }),
      // A machine that lacks a capability itself starts no privileged container, so the test ends at the engine.
      async check({ engine, name }) {
        const [container] = await engine<{ Id: string }[]>(`/containers/json?all=1&filters={"name":["${name}"]}`);
        const found = await engine<{ HostConfig: { Privileged: boolean } }>(`/containers/${container?.Id}/json`);
        if (!found.HostConfig.Privileged) throw new Error("the container is not privileged");
      },
    },
    {
      fields: "container.labels",
      service: "gpu",
      isOnOneNetwork: true,
      tsctl: ["--gpus", "all"],
      compose: { gpus: "all" },
      api: inContainer({ Labels: { "com.tswarm.gpus": "all" } }),
      // The engine is asked for a GPU, and has none.
      taskError: /gpu/i,
    },
    {
      fields: "task.generic.kind task.generic.payload task.attachment.container_id",
      // These are what runs in place of a container: see test/agent/runtime for processes, and test/engine-api for attachments.
      tsctl: null,
      compose: null,
      api: inTask({ Runtime: "process" }),
      refused: /unsupported runtime/,
    },
  ];
}
