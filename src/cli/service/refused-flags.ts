/** Lists the flags of `docker service create` and `update` that have no meaning here, or none for processes, with what to do instead. */

const OUTPUT = "a node keeps the newest output of each process itself; only containers have log drivers";
const SYSCTL = "kernel settings of processes cannot be chosen, only those of containers";
const LABEL = "only containers have labels of their own: use --label, which is the service's";
const NO_IMAGE = "a process has no image";
const DEVICES = "a process sees the host's devices: let it be a --user who may open them";

const REASONS: Readonly<Record<string, string>> = {
  "--credential-spec": "it is for Windows alone",
  "--isolation": "it is for Windows alone",
};

/** The flags that tsctl has only for containers, each with the reason why a process does not need it. */
export const CONTAINERS_ONLY: Readonly<Record<string, string>> = {
  "--args": "give the command of a process after the flags, such as -- node server.js",
  "--container-label": LABEL,
  "--container-label-add": LABEL,
  "--container-label-rm": LABEL,
  "--device": DEVICES,
  "--device-add": DEVICES,
  "--device-rm": DEVICES,
  "--entrypoint": "give the command of a process after the flags, such as -- node server.js",
  "--gpus": DEVICES,
  "--image": "the service runs a process, it has no image",
  "--init": "a process always has one of ours above it that collects orphans",
  "--log-driver": OUTPUT,
  "--log-opt": OUTPUT,
  "--no-resolve-image": NO_IMAGE,
  "--oom-score-adj": "all processes count alike when memory runs out: use --limit-memory and --reserve-memory",
  "--privileged": "choose what root may do with --cap-add",
  "--pull": NO_IMAGE,
  "--read-only":
    "a process runs on the host's files: let it be a --user who may not write, or mount parts of them readonly",
  "--security-opt": "a process has the host's own rules: choose what root may do with --cap-add and --cap-drop",
  "--sysctl": SYSCTL,
  "--sysctl-add": SYSCTL,
  "--sysctl-rm": SYSCTL,
  "--tty": "processes have no terminal",
  "--with-registry-auth": NO_IMAGE,
};

/**
 * Explains why tsctl does not have a flag.
 * @param option the flag as it was typed, also with =VALUE
 * @returns why tsctl does not know it; undefined for a flag that docker does not know either
 */
export function whyRefused(option: string): string | undefined {
  const flag = option.split("=", 1)[0]!;
  return Object.hasOwn(REASONS, flag) ? REASONS[flag] : undefined;
}

/** The Docker flags that tsctl does not have, for the test that compares tsctl's flags with Docker's. */
export const REFUSED_FLAGS: readonly string[] = Object.keys(REASONS);
