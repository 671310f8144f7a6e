/**
 * Managers send each task with a digest of its service. Labels, lists and ports change without a new task, so only the
 * digest tells a recovered cluster that a node has known a newer specification.
 */
export const SERVICE_DIGEST_LABEL = "com.tswarm.service-digest";

/**
 * Marks a task that was sent while its service was held. It has the recovered lists, so a node that is released before
 * it gets the task again must not apply it.
 */
export const SENT_WHILE_HELD_LABEL = "com.tswarm.sent-while-held";
