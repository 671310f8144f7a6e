/**
 * The container labels by which tools on Docker's socket see a task of `tsctl up` as a container of Compose.
 * `docker compose` itself acts only on containers that also have its label `config-hash` or `oneoff`, so no task gets
 * those.
 */
export const PROJECT_LABEL = "com.docker.compose.project";
export const SERVICE_LABEL = "com.docker.compose.service";
/** The service's `container_name`. */
export const CONTAINER_NAME_LABEL = "tswarm.stack.container-name";
/** The ports of `expose` and the targets of `ports`: "80/tcp,53/udp". A range is given by its first port. */
export const EXPOSED_LABEL = "tswarm.stack.exposed";

export const COMPOSE_LABELS: readonly string[] = [PROJECT_LABEL, SERVICE_LABEL, CONTAINER_NAME_LABEL, EXPOSED_LABEL];
