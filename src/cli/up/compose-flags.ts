/** Says what to do instead of each flag of `docker compose` that tsctl does not have. */

type Answers = Readonly<Record<string, string>>;

/** Gives several flags, which are separated by spaces, the same answer. */
function each(flags: string, answer: string): Answers {
  return Object.fromEntries(flags.split(" ").map((flag) => [flag, answer]));
}

export const NO_WATCH =
  'there is no watch mode; after each edit, run "tsctl up" again, which updates only the services that have changed';
const GRACE = "set stop_grace_period in the file; to limit the wait, give --timeout a unit, such as --timeout 60s";
const AS_WRITTEN = "config always checks the files and fills in their variables; leave this flag out";

/** The flags that Compose takes before any command, or with each. */
const OF_ALL: Answers = {
  ...each("--ansi", "set NO_COLOR=1, or send the output through a pipe"),
  ...each("--compatibility", "the keys under deploy always apply; leave this flag out"),
  ...each("--parallel", "each node limits its parallel work by itself; leave this flag out"),
  ...each("--progress", "use --quiet, or send the output through a pipe for plain lines"),
  ...each(
    "--all-resources",
    "only the networks, volumes, secrets and configs that services use are deployed; leave this flag out",
  ),
  ...each(
    "--dry-run",
    'only "tsctl up --dry-run" has a dry run; without this flag, this command really makes its changes',
  ),
};

const BY_COMMAND: Readonly<Record<string, Answers>> = {
  up: {
    ...each(
      "--attach --attach-dependencies --no-attach --abort-on-container-exit --abort-on-container-failure --exit-code-from",
      'up never attaches to containers; to follow the logs, use "tsctl logs -f"; to get an exit status, use "tsctl run SERVICE"',
    ),
    ...each("--no-log-prefix --timestamps", 'up shows no logs; give this flag to "tsctl logs -f"'),
    ...each("--no-color", 'set NO_COLOR=1, or give this flag to "tsctl logs -f"'),
    ...each("--always-recreate-deps", 'name the dependencies too, as in "tsctl up --force-recreate web db"'),
    ...each("--no-start", 'use "tsctl pull" and "tsctl build" to prepare, or "tsctl up --dry-run" to check'),
    ...each("--wait-timeout", "use --timeout, such as --timeout 60s"),
    ...each("-t --stop-timeout", GRACE),
    ...each("-w --watch", NO_WATCH),
    ...each("--menu", "up has no menu; leave this flag out"),
    ...each("--quiet-build", "use --quiet"),
    ...each(
      "-y --yes",
      "each question of up is answered by a flag of its own, such as --take-over; leave this flag out",
    ),
  },
  down: {
    ...each(
      "-v --volumes",
      'down never deletes data; without this flag, down lists the volumes that stay; delete those with "tsctl volume rm"',
    ),
    ...each(
      "--rmi",
      '"tsctl down" does not remove images; leave this flag out; to remove unused images afterwards, run "tsctl image prune"',
    ),
    ...each("--profile", "down removes the services of all profiles; leave this flag out"),
    ...each("-t --stop-timeout", GRACE),
  },
  run: {
    ...each("-d --detach", 'a one-off task ends when tsctl exits; for work in the background, use "tsctl up SERVICE"'),
    ...each("-v --volume", 'add the mount to the service in an override file, or use "tsctl cp"'),
    ...each(
      "-P --publish --service-ports",
      'a one-off task publishes no port; use "tsctl up SERVICE", or "tsctl port-forward"',
    ),
    ...each(
      "--cap-add --cap-drop",
      "set cap_add or cap_drop for the service in an override file, and pass that file with -f",
    ),
    ...each("-l --label", "set labels for the service in an override file, and pass that file with -f"),
    ...each("--env-from-file", "set env_file for the service in an override file, or use -e NAME=VALUE"),
    ...each("--use-aliases", 'a one-off task gets no traffic; use "tsctl up SERVICE"'),
    ...each("--name", "a one-off task is always named SERVICE.run.ID; leave this flag out"),
    ...each("--remove-orphans", 'use "tsctl up --remove-orphans"'),
    ...each("--quiet-pull --quiet-build", "use --quiet"),
    ...each("--pull", 'run "tsctl pull SERVICE" first'),
  },
  build: {
    ...each("--builder", "set BUILDX_BUILDER=NAME for this command"),
    ...each(
      "-m --memory",
      "BuildKit has no memory limit for a build; leave this flag out, and limit the builder itself",
    ),
    ...each("--ssh", 'add "ssh: [default]" to the build section in the file'),
    ...each("--check --print --provenance --sbom", 'give this flag to "docker compose build"'),
  },
  config: {
    ...each("--hash", 'use "tsctl up --dry-run" to see which services have changed'),
    ...each("--no-consistency --no-interpolate --no-normalize", AS_WRITTEN),
    ...each(
      "--no-path-resolution --no-env-resolution",
      "config never resolves paths or env_file, and prints them as they are written; leave this flag out",
    ),
    ...each(
      "--resolve-image-digests --lock-image-digests",
      '"tsctl up" pins each image to its digest, which "tsctl service inspect SERVICE" then shows',
    ),
    ...each("--variables --environment --models", 'give this flag to "docker compose config", which needs no engine'),
  },
  exec: each("--privileged", 'set privileged: true for the service in an override file, and use "tsctl run"'),
  cp: {
    ...each("--index --all", "name each replica, as in web.2:/etc/hosts"),
    ...each("-a --archive", 'to keep owners, use tar: "tsctl exec web tar c -C /data . | tar x"'),
    ...each("-L --follow-link", "cp always follows a symbolic link that you give as the source; leave this flag out"),
  },
  kill: each(
    "--remove-orphans",
    'to signal a service that is no longer in the files, name it; to remove it, use "tsctl up --remove-orphans"',
  ),
  events: each("--json", "use --format json"),
  version: {
    ...each("-f", "use --format json"),
    ...each("--short", 'use "tsctl version --format json"'),
  },
};

export function answerToComposeFlag(command: string, flag: string): string | undefined {
  const own = Object.hasOwn(BY_COMMAND, command) ? BY_COMMAND[command] : undefined;
  return own?.[flag] ?? OF_ALL[flag];
}
