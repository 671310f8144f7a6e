/** The address and port of the resolver in every sandbox. */

/** The address of the resolver in every sandbox. */
export const RESOLVER_ADDRESS = "127.0.0.11";

/**
 * The UDP and TCP port that the agent's resolver listens on. A rule redirects port 53 to it, because a task may want port 53 for
 * itself; it lies outside the range of ephemeral ports and stays the same when the agent restarts.
 */
export const DNS_PORT = 61053;
