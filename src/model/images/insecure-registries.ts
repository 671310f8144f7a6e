/** The key of daemon.json that lists the registries from which a Docker Engine pulls without TLS. */
export const INSECURE_KEY = "insecure-registries";
/** What that list must include for the images of the cluster, which each agent serves to its engine on the loopback interface. */
export const LOOPBACK_PREFIX = "127.0.0.0/8";

/** Why a node leaves the list as it is, and what to do. An engine does not start with the setting both as a flag and in its file. */
export const LIST_IS_FLAG = `dockerd has the flag --insecure-registry, so daemon.json cannot have that setting; add the flag "--insecure-registry ${LOOPBACK_PREFIX}", and restart the Docker Engine`;
export const SETUP_IS_OFF = `the engine's set-up is switched off on this node; add ${LOOPBACK_PREFIX} to that list in daemon.json, and run "systemctl reload docker"`;
