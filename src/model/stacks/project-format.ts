/**
 * A client sends this number with its dry runs and deployments, so that the leader can tell which settings of projects
 * it knows. Clients up to 0.6.0 send none. Raise it when `tsctl up` stores a setting that earlier clients would remove.
 */
export const PROJECT_FORMAT = 1;
