/**
 * Managers send each task with a digest of its service. Labels, lists and ports change without a new task, so only the
 * digest tells a recovered cluster that a node has known a newer specification.
 */
export const SERVICE_DIGEST_LABEL = "com.tswarm.service-digest";
