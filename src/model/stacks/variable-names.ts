/** Which names and values a project's stored variables may have. The module is pure. */

export const MAX_VARIABLES = 1000;
export const MAX_VALUE_BYTES = 128 * 1024;
/** That of a secret. All variables of a project are in one entry of the log. */
export const MAX_PROJECT_BYTES = 500 * 1024;

/** Compose's files of variables also take dots and hyphens, as in `discovery.type`. */
const NAME = /^[A-Za-z_][\w.-]{0,127}$/;
/** These are read before the cluster is asked, or by programs that get no stored variable. */
const CHOOSING =
  /^(?:COMPOSE_(?:PROJECT_NAME|FILE|PATH_SEPARATOR|ENV_FILES|DISABLE_ENV_FILE|PROFILES)|DOCKER_(?:HOST|CONTEXT|CONFIG|CERT_PATH|TLS_VERIFY)|TSWARM_(?:CONTEXT|CONFIG|CERTIFICATE|HOST))$/;

export function isVariableName(name: string): boolean {
  return NAME.test(name) && name !== "__proto__";
}

/** Whether a variable chooses the project, its files or the cluster, so that a stored one would have no effect. */
export function choosesProject(name: string): boolean {
  return CHOOSING.test(name);
}
