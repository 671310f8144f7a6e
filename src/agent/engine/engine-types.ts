/** The parts of the Engine API's answers that the agent reads. See https://docs.docker.com/reference/api/engine/ */

import type { EngineIdentity } from "../../model/nodes/unsupported-engines.js";

export interface EngineInfo extends EngineIdentity {
  readonly ServerVersion: string;
  readonly ID?: string;
  /** A runtime without a path is a containerd shim. */
  readonly Runtimes?: Readonly<
    Record<string, { readonly path?: string; readonly runtimeArgs?: readonly string[] | null }>
  >;
  readonly DefaultRuntime?: string;
  /** The build of the default runtime. */
  readonly RuncCommit?: { readonly ID?: string };
  readonly ContainerdCommit?: { readonly ID?: string };
  /** The folders of the Container Device Interface; none when it is off. */
  readonly CDISpecDirs?: readonly string[] | null;
  readonly CgroupDriver?: string;
  readonly Driver?: string;
  readonly LiveRestoreEnabled?: boolean;
  readonly CgroupVersion?: string;
  /** Pairs of a name and a value that describe the image store. */
  readonly DriverStatus?: readonly (readonly string[])[] | null;
  readonly Containerd?: { readonly Address?: string } | null;
  /** The prefixes are those from which the engine pulls without TLS, its own defaults included. */
  readonly RegistryConfig?: { readonly InsecureRegistryCIDRs?: readonly string[] | null } | null;
  readonly Plugins?: Readonly<Partial<Record<"Volume" | "Log" | "Network", readonly string[] | null>>>;
  /** The sorted names of the networks that were created with `--config-only`, which the agent adds. */
  readonly NetworkConfigs?: readonly string[];
  /** The answer of `GET /plugins`, which the agent adds: those of `docker plugin install` are not among the others. */
  readonly ManagedPlugins?: readonly ManagedPlugin[];
  /** The engine's `labels`, each as "name=value". */
  readonly Labels?: readonly string[] | null;
  /** The engine's `node-generic-resources`. */
  readonly GenericResources?: readonly EngineResource[] | null;
}

export interface EngineNetwork {
  readonly Id: string;
  readonly Name: string;
  readonly ConfigOnly?: boolean;
}

export interface ManagedPlugin {
  readonly Name: string;
  readonly Enabled: boolean;
  /** The types are such as "docker.volumedriver/1.0". */
  readonly Config?: { readonly Interface?: { readonly Types?: readonly string[] | null } };
}

export interface EngineResource {
  readonly NamedResourceSpec?: { readonly Kind?: string; readonly Value?: string } | null;
  readonly DiscreteResourceSpec?: { readonly Kind?: string; readonly Value?: number } | null;
}

export interface ContainerHealth {
  readonly Status: "none" | "starting" | "healthy" | "unhealthy";
  readonly FailingStreak: number;
  readonly Log?:
    | readonly { readonly Start?: string; readonly End: string; readonly ExitCode: number; readonly Output: string }[]
    | null;
}

/** A container's health check. Times are in nanoseconds; 0 or a missing value stands for Docker's default. */
export interface ContainerHealthcheck {
  readonly Test?: readonly string[] | null;
  readonly Interval?: number;
  readonly Timeout?: number;
  readonly StartPeriod?: number;
  readonly StartInterval?: number;
  readonly Retries?: number;
}

export interface ContainerState {
  readonly Status: "created" | "running" | "paused" | "restarting" | "removing" | "exited" | "dead";
  readonly Running: boolean;
  readonly Paused: boolean;
  readonly OOMKilled: boolean;
  readonly Pid: number;
  readonly ExitCode: number;
  readonly Error: string;
  readonly StartedAt: string;
  readonly FinishedAt: string;
  readonly Health?: ContainerHealth | null;
}

export interface LogConfig {
  readonly Type: string;
  readonly Config?: Readonly<Record<string, string>> | null;
}

export interface ContainerDetails {
  readonly Id: string;
  /** The id of its image. */
  readonly Image?: string;
  readonly Name: string;
  readonly State: ContainerState;
  /** The host's files that are its /etc/resolv.conf, /etc/hosts and /etc/hostname. */
  readonly ResolvConfPath?: string;
  readonly HostsPath?: string;
  readonly HostnamePath?: string;
  readonly Mounts?:
    | readonly {
        readonly Type?: string;
        readonly Name?: string;
        readonly Source: string;
        readonly RW?: boolean;
        readonly Destination: string;
      }[]
    | null;
  readonly NetworkSettings?: {
    /** The file of the network namespace that the engine has made. */
    readonly SandboxKey?: string;
    /** The host's ports by the container's port, such as "80/tcp". */
    readonly Ports?: Readonly<Record<string, readonly { readonly HostPort: string }[] | null>>;
    /** The container's addresses by the name of the network. */
    readonly Networks?: Readonly<
      Record<string, { readonly IPAddress?: string; readonly GlobalIPv6Address?: string }>
    > | null;
  };
  readonly Config: {
    readonly Hostname: string;
    readonly Env?: readonly string[] | null;
    readonly Tty: boolean;
    readonly StopSignal?: string;
    readonly ExposedPorts?: Readonly<Record<string, unknown>> | null;
    readonly Labels?: Readonly<Record<string, string>> | null;
    readonly Healthcheck?: ContainerHealthcheck | null;
  };
}

export interface ContainerSummary {
  readonly Id: string;
  readonly State: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
}

export interface EngineEvent {
  readonly Type: string;
  /** What happened, such as "kill" or "health_status: healthy". */
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes?: Readonly<Record<string, string>> | null };
  /** When it happened, in nanoseconds since 1970. */
  readonly timeNano: number;
}

export interface ContainerMount {
  readonly Type: "bind" | "volume" | "tmpfs" | "npipe" | "cluster" | "image";
  readonly Source?: string;
  readonly Target: string;
  readonly ReadOnly?: boolean;
  readonly BindOptions?: object;
  readonly VolumeOptions?: object;
  readonly TmpfsOptions?: object;
  readonly ImageOptions?: object;
}

/** The ids on the host of a container's root. */
export interface RootIds {
  readonly uid: number;
  readonly gid: number;
}

export const HOST_ROOT: RootIds = { uid: 0, gid: 0 };
