/** A stack as its Compose files describe it, in the cluster's own terms. Names of objects have the stack's prefix already. */

import type { ConfigSpec, NetworkSpec, SecretSpec, ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import type { Platform } from "../api/generated/docker/swarmkit/v1/types.js";
import type { HookKey } from "../model/hooks/lifecycle-hooks.js";
import { STACK_IMAGE_LABEL } from "../model/labels/stack-labels.js";
import type { Meaning } from "../model/stacks/compose-meaning.js";

export { STACK_LABEL } from "../model/labels/stack-labels.js";
/** The label with the image of a service as the file has it, before its digest was looked up. */
export const IMAGE_LABEL = STACK_IMAGE_LABEL;

export interface Stack {
  readonly name: string;
  readonly meaning?: Meaning;
  /** With Compose's meaning, what the files say about the project's releases. */
  readonly options?: ProjectOptions;
  /** What cannot work in a cluster; one line each, with the edit that helps. They are refused together. */
  readonly obstacles?: readonly string[];
  /** The record that a takeover from Compose stores before it creates the services. */
  readonly takeover?: ConfigSpec;
  /** The fixed addresses that no setting relies on. A mounted file still may. */
  readonly fixedAddresses?: readonly FixedAddress[];
  readonly services: readonly StackService[];
  /** The full names of the services that the files have, and that this deployment leaves alone. */
  readonly inactive?: readonly string[];
  /** With Compose's meaning, the services that have `build`, also those that this deployment leaves alone. */
  readonly builders?: readonly StackService[];
  /** The networks that the stack needs and that do not belong to another owner. */
  readonly networks: readonly NetworkSpec[];
  /** The names of those that must not become attachable: the files say so, or they stand for `network_mode: none`. */
  readonly closedNetworks?: readonly string[];
  readonly secrets: readonly SecretSpec[];
  readonly configs: readonly ConfigSpec[];
  /** The names of networks, secrets and configs that must exist already. */
  readonly external: {
    readonly networks: readonly string[];
    readonly secrets: readonly string[];
    readonly configs: readonly string[];
    /** What to say of a network that the cluster lacks, if a node has one of that name. */
    readonly refusals?: ReadonlyMap<string, string>;
  };
  /** The names of the volumes that the files declare as external. */
  readonly externalVolumes?: readonly string[];
  /** With Compose's meaning, the sources of bind mounts that are the project's, each with its text in the file. */
  readonly projectPaths?: ReadonlyMap<string, string>;
  /** With Compose's meaning, the secrets and configs with `file` that services have. */
  readonly payloadSources?: readonly PayloadSource[];
  /** The secrets whose files this checkout does not have. Their specifications have no data. */
  readonly absentSecrets?: readonly AbsentSecret[];
  /** What has no effect, or not the expected one; one line each. */
  readonly warnings: readonly string[];
}

export interface AbsentSecret {
  /** The name in the file, and the one in the cluster. */
  readonly key: string;
  readonly name: string;
  /** As it is written. */
  readonly path: string;
  /** The version that the project had at its `down`. */
  readonly keptId?: string | undefined;
  /** The error if the cluster does not have the secret either; undefined if no service lists it. */
  readonly refusal: string | undefined;
}

export interface ProjectOptions {
  /** Whether a failed release is undone. */
  readonly rollsBack: boolean;
  /** A warning that --strict does not count, since the file was right when it was written. */
  readonly remark?: string | undefined;
}

export interface PayloadSource {
  readonly kind: "secret" | "config";
  readonly name: string;
  readonly path: string;
  /** The services that give it an owner or a mode themselves. */
  readonly exceptions: readonly string[];
}

export interface FixedAddress {
  readonly service: string;
  readonly address: string;
  /** Says that it cannot be had, with its place in the file. */
  readonly refusal: string;
}

export interface StackService {
  /** The name in the file, without the stack's prefix. */
  readonly name: string;
  /** The specification. Networks, secrets and configs are referred to by name: their ids are found when the stack is deployed. */
  readonly spec: ServiceSpec;
  /** Whether the file says how many replicas there are; without that, a deployment keeps the present number. */
  readonly hasReplicas: boolean;
  /** With Compose's meaning, whether the file sets the order of updates. */
  readonly hasOrder?: boolean;
  readonly dependsOn: readonly Dependency[];
  /** The services whose mounts it has by `volumes_from`, by the targets. It shares their anonymous volumes too. */
  readonly mountOwners?: Readonly<Record<string, string>>;
  /** Whether its tasks are replaced even if nothing has changed. */
  readonly isForced?: boolean;
  /** Whether `spec` is the deployed one and not that of the files, so that what it uses is no orphan. */
  readonly isKept?: boolean;
  /** The keys by which the file asks for rights; absent when it has none of them. */
  readonly rightsKeys?: readonly RightsKey[];
  /** The keys that an existing service may have ignored so far; absent when the file has none of them. */
  readonly newKeys?: readonly NewKey[];
  /** Set when the service has `build`: whether it has that without `image`, or with it. */
  readonly buildKey?: "alone" | "named";
  /** Present only when the stack was read in order to be built. */
  readonly build?: Build;
  /** Set for `pull_policy: build`. */
  readonly isOnlyBuilt?: boolean;
  /** Set when `up` has chosen between the `image` and the `build` of its image's services, and has said so. */
  readonly source?: "pull" | "build";
  /** The period of a `pull_policy` such as `daily`. */
  readonly refreshMs?: number;
  /** Set when its images are resolved although the file names the same ones. */
  readonly resolve?: "always";
  /** What its image's tag resolves to, if that is known already. */
  readonly pulled?: { readonly image: string; readonly platforms: readonly Platform[] } | undefined;
}

/** What `docker build` needs for a service's image, apart from its name and platform. */
export interface Build {
  /** An absolute path, or a URL. */
  readonly context: string;
  readonly args: readonly string[];
  /** The variables with the values of secrets. */
  readonly env: Readonly<Record<string, string>>;
  /** The text of a Dockerfile that is read from standard input. */
  readonly dockerfile: string | undefined;
  /** The platforms that it can be built for; empty for all. */
  readonly platforms: readonly Platform[];
  /** The additional contexts that are the images of other services. */
  readonly bases: readonly { readonly name: string; readonly service: string }[];
}

export interface NewKey {
  readonly key:
    | "network_mode"
    | "shm_size"
    | "tmpfs"
    | "oom_score_adj"
    | "volumes_from"
    | "volume_driver"
    | "runtime"
    | HookKey;
  /** The paths at which `tmpfs` mounts. */
  readonly targets?: readonly string[];
  /** Why a new service cannot have the key, with its place in the file. The specification is without it then. */
  readonly refusal?: string;
}

export { isolatedNetwork } from "../model/labels/stack-labels.js";
export { SHM_PATH } from "../model/shared-memory.js";

/** The keys of a service that change what its containers may do on their host, and that `docker stack deploy` does not apply. */
export type RightsKey = "privileged" | "devices" | "gpus" | "security_opt";

export interface Dependency {
  /** The name in the file of the service that has to come first. */
  readonly service: string;
  readonly condition: "started" | "healthy" | "completed";
  /** Whether the service may also start without the other one. */
  readonly isOptional: boolean;
}
