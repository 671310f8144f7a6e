/** The keys of a Compose service that `docker stack deploy` accepts and drops, and that `tsctl stack deploy` applies. */

/** The flag of `tsctl stack deploy` by which an existing service gains a key that was ignored so far. */
export const APPLY_FLAG = "--apply-ignored-keys";

/** The keys, by the flag without which a service that Docker has deployed does not gain them. docs/reference/stacks.md is tested against this list. */
export const IGNORED_BY_DOCKER: readonly { readonly keys: readonly string[]; readonly flag?: string }[] = [
  { keys: ["network_mode", "shm_size", "tmpfs", "oom_score_adj"], flag: APPLY_FLAG },
  { keys: ["privileged", "devices", "security_opt"], flag: "--allow-privileges" },
  {
    keys: [
      "depends_on",
      "no-new-privileges",
      "the address of a port",
      "volumes.consistency",
      "volumes.bind.create_host_path",
      "volumes.bind.recursive",
      "volumes.tmpfs.mode",
      "volumes.volume.labels",
    ],
  },
];
