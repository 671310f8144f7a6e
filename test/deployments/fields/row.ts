/** The shape of the table that takes every field of the service specification to a container. */
import type { ChildProcess } from "node:child_process";
import { join } from "node:path";
import { BUILD } from "../../../scripts/fabric/programs.js";

/** The busybox of the images, which has more commands than the machine's own. */
export const BUSYBOX = join(BUILD, "busybox/bin/busybox");

export const WAYS = ["tsctl", "compose", "api"] as const;
export type Way = (typeof WAYS)[number];
/** With "none" a service names no network; a Compose file then gives it the stack's default one. */
export const NETWORKS = ["none", "overlay", "internal", "host", "bridge"] as const;
export type NetworkKind = (typeof NETWORKS)[number];

/** What the rows of one way and one network are made for. */
export interface Setting {
  readonly way: Way;
  /** The kind of network, which is also its name. */
  readonly network: NetworkKind;
  /** A name that no other setting has. */
  readonly tag: string;
  /** The first of ten ports that no other setting uses. */
  readonly port: number;
  /** A folder of the node, with `shared/file` and `seccomp.json`. */
  readonly folder: string;
  readonly nodeAddress: string;
  /** The ids of the secret `key` and the config `site`. */
  readonly secretId: string;
  readonly configId: string;
  /** The major version of the node's Docker Engine. */
  readonly engine: number;
}

/** What a check can see of a service that was created. */
export interface Seen {
  readonly name: string;
  /** Runs a command on the node. */
  onNode(...command: readonly string[]): string;
  /** Starts a name server in the network of a container, whose busybox has no server for UDP. It gives every name the address. */
  serveNames(pid: number, port: number, address: string): ChildProcess;
  /** Runs a command of tsctl. @throws Error when it fails */
  tsctl(...args: readonly string[]): Promise<string>;
  /** Asks the node's engine. */
  engine<Answer>(path: string): Promise<Answer>;
  /** Returns the states of the service's containers that have started, the oldest first. */
  containers(): Promise<readonly ContainerState[]>;
  until(what: string, condition: () => boolean | Promise<boolean>): Promise<void>;
}

export interface ContainerState {
  readonly Running: boolean;
  readonly Pid: number;
  readonly StartedAt: string;
  readonly FinishedAt: string;
}

export interface Row {
  /** The fields of the specification that the row sets, separated by spaces. `container.` stands for `task.container.`. */
  readonly fields: string;
  /** The flags; null where tsctl has none. The same goes for the other two ways. */
  readonly tsctl: readonly string[] | null;
  /** Keys of the service. Those below `$` go to the top level of the file. */
  readonly compose: object | null;
  /** A part of the body of `POST /services/create`. */
  readonly api: object | null;
  /** Whether the row names the service's network itself. */
  readonly joins?: boolean;
  /** Rows with the same name share a service. Without a name, that is the one with most settings. */
  readonly service?: string;
  /** Whether the row needs services of its own and has nothing to do with networks, so that each way tries it on one network only. */
  readonly isOnOneNetwork?: boolean;

  /** The message with which the service is refused. Such a row is tried by itself, and nothing else is expected of it. */
  readonly refused?: RegExp | false;
  /** The warning with which the service is accepted. Such a row is tried by itself, and only a running task is expected of it. */
  readonly warned?: RegExp | false;
  /** The error of a task that cannot run. */
  readonly taskError?: RegExp | false;
  /** A command for a shell in the container, and what it prints. */
  readonly probe?: readonly [command: string, output: RegExp];
  /** A part of what the engine says about the container. */
  readonly inspect?: object;
  /** A part of the service's specification as the Engine API shows it. */
  readonly stored?: object;
  /** Throws, or never ends, unless the fields are in effect. */
  readonly check?: (seen: Seen) => Promise<void>;
}

export const SECOND = 1e9;
export const MIB = 2 ** 20;
export const inTask = (TaskTemplate: object): object => ({ TaskTemplate });
export const inContainer = (ContainerSpec: object): object => inTask({ ContainerSpec });
export const inDeploy = (deploy: object): object => ({ deploy });
export const isLocal = ({ network }: Setting): boolean => network === "host" || network === "bridge";
