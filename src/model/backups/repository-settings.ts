/** Decides which settings of a repository restic is given, and which of them give access to the node's host. Pure. */

/** What a secret can be used for as a file, with a description for help. */
export const FILE_PURPOSES = {
  "ssh-key": "Private key for sftp, without a passphrase",
  "ssh-known-hosts": "Host keys of the sftp server, as in known_hosts",
  "ca-cert": "Root certificates of the server, in place of the system's",
  "tls-client-cert": "Client certificate with its key, in PEM",
  "google-credentials": "Service account key for Google Cloud Storage",
  "rclone-config": "Configuration file of rclone",
} as const;
export type FilePurpose = keyof typeof FILE_PURPOSES;

/** Where a node looks for restic and its helpers. The project's own build in /usr/local/bin comes before the distribution's. */
export const RESTIC_PATH = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/** What helps when a distribution's restic is too old, or lacks a back end. */
export const RESTIC_REMEDY = "install an official build of restic, 0.14 or later, as /usr/local/bin/restic";

/** Says what is wrong with a restic, as the rest of a sentence about it. @param version what "restic version" prints */
export function resticVersionProblem(version: string): string | undefined {
  const [, major, minor] = /^restic (\d+)\.(\d+)/.exec(version) ?? [];
  if (major === undefined) return "does not run";
  if (major !== "0" || Number(minor) >= 14) return undefined;
  return `is ${major}.${minor}, and cannot open the repositories that restic 0.14 and later create`;
}

export interface RepositorySettings {
  readonly location: string;
  readonly environment: Readonly<Record<string, string>>;
  /** By purpose. */
  readonly files: Readonly<Record<string, unknown>>;
  readonly options: Readonly<Record<string, string>>;
}

const REMOTE_BACKENDS = ["sftp", "rest", "s3", "swift", "b2", "azure", "gs", "rclone"];
/** The node sets these itself. */
const RESERVED_VARIABLE =
  /^(RESTIC_(PASSWORD|REPOSITORY)(_\w+)?|RESTIC_(CACHE_DIR|PROGRESS_FPS|KEY_HINT)|PATH|HOME|TMPDIR|TZ|LC_ALL|LD_\w+)$/;
/** Variables that name neither a program nor a file. */
const HARMLESS_VARIABLE = new RegExp(
  `^(${[
    "AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN|DEFAULT_REGION|REGION)",
    "B2_ACCOUNT_(ID|KEY)",
    "AZURE_(ACCOUNT_(NAME|KEY|SAS)|ENDPOINT_SUFFIX)",
    "GOOGLE_(PROJECT_ID|ACCESS_TOKEN)",
    "ST_(AUTH|USER|KEY)",
    "OS_(AUTH_(URL|TOKEN)|STORAGE_URL|REGION_NAME|USERNAME|PASSWORD|TRUST_ID)",
    "OS_(USER|TENANT|PROJECT|USER_DOMAIN|PROJECT_DOMAIN)_(ID|NAME)",
    "OS_APPLICATION_CREDENTIAL_(ID|NAME|SECRET)",
    "RESTIC_(REST_(USERNAME|PASSWORD)|COMPRESSION|PACK_SIZE|READ_CONCURRENCY)",
    "(HTTPS?|NO)_PROXY|(https?|no)_proxy|GOMAXPROCS|GOGC",
  ].join("|")})$`,
);
const HARMLESS_OPTION = /^(\w+\.connections|s3\.(region|storage-class|bucket-lookup|list-objects-v1|retries))$/;
/** Google's other kinds of credentials can name a program or a file. */
const HARMLESS_PURPOSES: readonly string[] = ["ssh-key", "ssh-known-hosts", "ca-cert", "tls-client-cert"];
/** ssh(1) would take a host or a user that begins with "-" for an option. */
const SFTP_LOCATION =
  /^sftp:(\/\/(\w[\w.+-]*@){0,2}(\w[\w.-]*|\[[\da-fA-F:.]+\])(:\d+)?\/|(\w[\w.+-]*@){0,2}\w[\w.-]*:)/;

/** Returns the kind of a location, such as "s3"; "local" for a folder. */
export function backendOf(location: string): string {
  return /^(\w+):/.exec(location)?.[1] ?? "local";
}

/** Returns the folder of a local repository; undefined for other kinds. */
export function localFolderOf(location: string): string | undefined {
  return backendOf(location) === "local" ? location.replace(/^local:/, "") : undefined;
}

/** Says what is wrong with the settings, and what to do. It never quotes a value. @returns undefined when restic can be run with them */
export function settingsProblem({ location, environment, files, options }: RepositorySettings): string | undefined {
  const backend = backendOf(location);
  if (backend !== "local" && !REMOTE_BACKENDS.includes(backend)) {
    return `unknown kind of repository "${backend}"; use an absolute path or one of ${REMOTE_BACKENDS.join(", ")}`;
  }
  if (localFolderOf(location)?.startsWith("/") === false) return "a local repository must be an absolute path";
  const texts = [location, ...Object.values(environment), ...Object.entries(options).flat()];
  if (texts.some((text) => text.includes("\0"))) return "the settings of the repository contain a NUL character";
  for (const name of Object.keys(environment)) {
    if (!/^[A-Za-z_]\w*$/.test(name))
      return "a variable in the environment secret has an invalid name; use letters, digits and underscores";
    if (RESERVED_VARIABLE.test(name))
      return `the variable ${name} is reserved, and cannot be set; remove it from the environment secret`;
  }
  const unknown = Object.keys(files).find((purpose) => !Object.hasOwn(FILE_PURPOSES, purpose));
  if (unknown !== undefined) {
    return `unknown purpose ${JSON.stringify(unknown)} in --file-secret PURPOSE=SECRET; use one of ${Object.keys(FILE_PURPOSES).join(", ")}`;
  }
  // restic ignores the options of other backends.
  const foreign = Object.keys(options).find((name) => !name.startsWith(`${backend}.`));
  if (foreign !== undefined) {
    return `the option ${JSON.stringify(foreign)} has no effect on this repository; its options begin with "${backend}."`;
  }
  if (backend !== "sftp") return undefined;
  if (!SFTP_LOCATION.test(location))
    return "invalid sftp location; use sftp:USER@HOST:PATH or sftp://USER@HOST:PORT//PATH";
  if ("sftp.command" in options || ("ssh-key" in files && "ssh-known-hosts" in files)) return undefined;
  return "an sftp repository needs a key and the server's host key; add --file-secret ssh-key=SECRET and --file-secret ssh-known-hosts=SECRET";
}

/**
 * Names the first setting with which a manager could run a program on a node or reach its files, as a noun phrase. Settings are checked against lists
 * of what is harmless. @returns undefined when there is none
 */
export function repositoryHostAccess({
  location,
  environment,
  files,
  options,
}: RepositorySettings): string | undefined {
  const backend = backendOf(location);
  if (backend === "local" || backend === "rclone") return `${backend} repositories`;
  const variable = Object.keys(environment).find((name) => !HARMLESS_VARIABLE.test(name));
  if (variable !== undefined) return `the variable ${variable} for restic`;
  const option = Object.keys(options).find((name) => !HARMLESS_OPTION.test(name));
  if (option !== undefined) return `restic's option ${option}`;
  const isHarmless = (purpose: string) =>
    HARMLESS_PURPOSES.includes(purpose) || (purpose === "google-credentials" && isServiceAccount(files[purpose]));
  const purpose = Object.keys(files).find((one) => !isHarmless(one));
  return purpose === undefined ? undefined : `this ${purpose} file for restic`;
}

/** Go reads the keys of JSON without regard to case. */
function isServiceAccount(file: unknown): boolean {
  try {
    const types = Object.entries(JSON.parse(new TextDecoder().decode(file as Uint8Array))).filter(
      ([key]) => key.toLowerCase() === "type",
    );
    return types.length > 0 && types.every(([, type]) => type === "service_account");
  } catch {
    return false;
  }
}
