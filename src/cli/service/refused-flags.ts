/** Lists the flags of `docker service create` and `update` that have no meaning here, or none for processes, with what to do instead. */

const NO_CONTAINER = "this service has no image, so it runs as a process on the host, not in a container";
const OUTPUT = "only containers have log drivers; nodes store the recent output of processes themselves";
const SYSCTL = "kernel parameters can only be set for containers";
const LABEL =
  "only containers have their own labels; use --label for service labels, and --env for the hooks and checks of a process";
const NO_IMAGE = "a process has no image";
const DEVICES = `${NO_CONTAINER}; a process sees the host's devices; choose a --user that has permission to open them`;

const REASONS: Readonly<Record<string, string>> = {
  "--credential-spec": "only supported for Windows containers",
  "--isolation": "only supported for Windows containers",
};

/** What to type instead, by flag. */
type Hints = Readonly<Record<string, string>>;

function mountHints(flag: string): Hints {
  const hint = `a service takes ${flag} instead, as in ${flag} source=VOLUME,target=/PATH for a volume, or ${flag} type=bind,source=/FOLDER,target=/PATH for a folder of the host`;
  return { "-v": hint, "--volume": hint };
}

const RUN_HINTS: Hints = {
  "--restart": "a service takes --restart-condition instead, with the value any (the default), on-failure or none",
  "--cpus": "a service takes --limit-cpu instead",
  "-m": "a service takes --limit-memory instead",
  "--memory": "a service takes --limit-memory instead",
};

const DETACH_HINT: Hints = { "--no-wait": "to exit without waiting for the service, use --detach" };

/** Flags of `docker run` and of `tsctl up` that people try with a service, by the subcommands that have a counterpart. */
const OF_OTHER_COMMANDS: ReadonlyMap<string, Hints> = new Map<string, Hints>([
  ["create", { ...mountHints("--mount"), "--net": "a service takes --network instead", ...RUN_HINTS, ...DETACH_HINT }],
  [
    "update",
    { ...mountHints("--mount-add"), "--net": "a service takes --network-add instead", ...RUN_HINTS, ...DETACH_HINT },
  ],
  ["scale", DETACH_HINT],
  ["rollback", DETACH_HINT],
]);

/** The flags that tsctl has only for containers, each with the reason why a process does not need it. */
export const CONTAINERS_ONLY: Readonly<Record<string, string>> = {
  "--args": "specify a process's command after the flags, such as -- node server.js",
  "--container-label": LABEL,
  "--container-label-add": LABEL,
  "--container-label-rm": LABEL,
  "--device": DEVICES,
  "--device-add": DEVICES,
  "--device-rm": DEVICES,
  "--entrypoint": "specify a process's command after the flags, such as -- node server.js",
  "--gpus": DEVICES,
  "--image": "the service runs a process and has no image",
  "--init": `${NO_CONTAINER}; a process always runs under an init that reaps orphaned processes; leave this flag out`,
  "--log-driver": OUTPUT,
  "--log-opt": OUTPUT,
  "--no-resolve-image": NO_IMAGE,
  "--oom-score-adj": "the OOM score of a process cannot be set; use --limit-memory and --reserve-memory",
  "--privileged": `${NO_CONTAINER}; use --cap-add to add capabilities to a process`,
  "--pull": NO_IMAGE,
  "--read-only": `${NO_CONTAINER}; a process uses the host's filesystem, which this flag cannot make read-only; choose a --user without write permission, or use readonly mounts`,
  "--security-opt": `${NO_CONTAINER}; a process uses the host's security policy; use --cap-add and --cap-drop to change its capabilities`,
  "--sysctl": SYSCTL,
  "--sysctl-add": SYSCTL,
  "--sysctl-rm": SYSCTL,
  "--tty": `${NO_CONTAINER}; a process cannot have a TTY`,
  "--with-registry-auth": NO_IMAGE,
};

/**
 * Explains why tsctl does not have a flag.
 * @param option the flag as it was typed, also with =VALUE
 * @param subcommand of `tsctl service`
 * @returns why tsctl does not know it; undefined for a flag that docker does not know either
 */
export function whyRefused(option: string, subcommand = "create"): string | undefined {
  const flag = option.split("=", 1)[0]!;
  return [REASONS, OF_OTHER_COMMANDS.get(subcommand) ?? {}].find((reasons) => Object.hasOwn(reasons, flag))?.[flag];
}

/** The Docker flags that tsctl does not have, for the test that compares tsctl's flags with Docker's. */
export const REFUSED_FLAGS: readonly string[] = Object.keys(REASONS);
