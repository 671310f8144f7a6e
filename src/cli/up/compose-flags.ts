/** Says what to do instead of each flag of `docker compose` that tsctl does not have. */

type Answers = Readonly<Record<string, string>>;

/** Gives several flags, which are separated by spaces, the same answer. */
function each(flags: string, answer: string): Answers {
  return Object.fromEntries(flags.split(" ").map((flag) => [flag, answer]));
}

export const NO_WATCH =
  'there is no watch mode; after each edit, run "tsctl up" again, which updates only the services that have changed';

/** Begins an answer that would otherwise be advice without a reason. */
function unsupported(advice: string): string {
  return `this flag of docker compose is not supported; ${advice}`;
}

const GRACE =
  "the time that containers get to stop cannot be set with a flag; set stop_grace_period in the Compose file instead; to limit how long tsctl itself waits, use --timeout with a unit, such as --timeout 60s";
const AS_WRITTEN = '"tsctl config" always checks the files and fills in their variables; leave this flag out';

/** The flags that Compose takes before any command, or with each. */
const OF_ALL: Answers = {
  ...each("--ansi", unsupported("for output without colors, set NO_COLOR=1, or send the output through a pipe")),
  ...each("--compatibility", "tsctl always applies the deploy section of a service; leave this flag out"),
  ...each("--parallel", "each node limits its parallel work by itself; leave this flag out"),
  ...each(
    "--progress",
    unsupported(
      "to hide the progress, use --quiet; to get the progress as plain lines, send the output through a pipe",
    ),
  ),
  ...each(
    "--all-resources",
    "only the networks, volumes, secrets and configs that services use are deployed; leave this flag out",
  ),
  ...each(
    "--dry-run",
    'this command has no dry run, so it was not run; only "tsctl up" accepts --dry-run; if you leave the flag out, this command runs for real',
  ),
};

const BY_COMMAND: Readonly<Record<string, Answers>> = {
  up: {
    ...each(
      "--attach --attach-dependencies --no-attach --abort-on-container-exit --abort-on-container-failure --exit-code-from",
      'up never attaches to containers; to follow the logs, use "tsctl logs -f"; to get an exit status, use "tsctl run SERVICE"',
    ),
    ...each(
      "--no-log-prefix --timestamps",
      '"tsctl up" shows no logs; to follow the logs, use "tsctl logs -f", which accepts this flag',
    ),
    ...each(
      "--no-color",
      unsupported('for output without colors, set NO_COLOR=1; for logs without colors, use "tsctl logs -f --no-color"'),
    ),
    ...each(
      "--always-recreate-deps",
      unsupported(
        'to recreate a service and its dependencies, name them all, as in "tsctl up --force-recreate web db"',
      ),
    ),
    ...each(
      "--no-start",
      unsupported(
        'to get the images ready without starting anything, use "tsctl pull" and "tsctl build"; to see what would be deployed, use "tsctl up --dry-run"',
      ),
    ),
    ...each("--wait-timeout", unsupported("to limit the wait, use --timeout with a unit, such as --timeout 60s")),
    ...each("-t --stop-timeout", GRACE),
    ...each("-w --watch", NO_WATCH),
    ...each("--menu", "up has no menu; leave this flag out"),
    ...each("--quiet-build", unsupported("for less output, use --quiet")),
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
    ...each(
      "-d --detach",
      '"tsctl run" cannot detach, because its task ends when tsctl exits; to run a service in the background, use "tsctl up SERVICE"',
    ),
    ...each(
      "-v --volume",
      unsupported(
        'add the mount to the service in an override file; to copy files into or out of a running task instead, use "tsctl cp"',
      ),
    ),
    ...each(
      "-P --publish --service-ports",
      'the task of "tsctl run" publishes no port; to start the service with its published ports, use "tsctl up SERVICE"; to reach a port of a task from this machine, use "tsctl port-forward"',
    ),
    ...each(
      "--cap-add --cap-drop",
      unsupported("set cap_add or cap_drop for the service in an override file, and pass that file with -f"),
    ),
    ...each("-l --label", unsupported("set labels for the service in an override file, and pass that file with -f")),
    ...each("--env-from-file", unsupported("set env_file for the service in an override file, or use -e NAME=VALUE")),
    ...each(
      "--use-aliases",
      'this flag is not supported; a container that "tsctl run" starts cannot be reached by the name of its service; to start containers that can, run "tsctl up SERVICE"',
    ),
    ...each("--name", 'the task of "tsctl run" is always named SERVICE.run.ID; leave this flag out'),
    ...each(
      "--remove-orphans",
      unsupported('to remove the services that are no longer in the Compose files, use "tsctl up --remove-orphans"'),
    ),
    ...each("--quiet-pull --quiet-build", unsupported("for less output, use --quiet")),
    ...each("--pull", unsupported('to pull the image, use "tsctl pull SERVICE" before "tsctl run"')),
  },
  build: {
    ...each("--builder", unsupported("to choose a builder, set the environment variable BUILDX_BUILDER=NAME")),
    ...each(
      "-m --memory",
      "BuildKit has no memory limit for a build; leave this flag out; to limit memory, set a limit on the BuildKit builder itself",
    ),
    ...each("--ssh", unsupported('add "ssh: [default]" to the build section in the Compose file instead')),
    ...each("--check --print --provenance --sbom", unsupported('use "docker compose build" with this flag instead')),
  },
  config: {
    ...each("--hash", unsupported('to see which services have changed, use "tsctl up --dry-run"')),
    ...each("--no-consistency --no-interpolate --no-normalize", AS_WRITTEN),
    ...each(
      "--no-path-resolution --no-env-resolution",
      '"tsctl config" always prints paths and env_file as they are written; leave this flag out',
    ),
    ...each(
      "--resolve-image-digests --lock-image-digests",
      unsupported(
        '"tsctl up" resolves images to digests when it deploys them; to see the digest of a deployed service, use "tsctl service inspect SERVICE"',
      ),
    ),
    ...each(
      "--variables --environment --models",
      unsupported('use "docker compose config" with this flag instead, which works without a Docker Engine'),
    ),
  },
  exec: each(
    "--privileged",
    unsupported(
      'to run a privileged command, set "privileged: true" for the service in an override file, and use "tsctl run" instead of "tsctl exec"',
    ),
  ),
  cp: {
    ...each(
      "--index --all",
      unsupported(
        "to choose a replica, put its number after the service name, as in web.2:/etc/hosts; run one command for each replica",
      ),
    ),
    ...each(
      "-a --archive",
      unsupported('to keep the owners of the files, copy with tar, as in "tsctl exec web tar c -C /data . | tar x"'),
    ),
    ...each("-L --follow-link", "cp always follows a symbolic link that you give as the source; leave this flag out"),
  },
  kill: each(
    "--remove-orphans",
    unsupported(
      'to signal a service that is no longer in the Compose files, give its name to "tsctl kill"; to remove such services, use "tsctl up --remove-orphans"',
    ),
  ),
  events: each("--json", unsupported("use --format json instead")),
  version: {
    ...each("-f", unsupported("use --format json instead")),
    ...each("--short", unsupported('to read the version in a script, use "tsctl version --format json"')),
  },
};

export function answerToComposeFlag(command: string, flag: string): string | undefined {
  const own = Object.hasOwn(BY_COMMAND, command) ? BY_COMMAND[command] : undefined;
  return own?.[flag] ?? OF_ALL[flag];
}
