/** The limits within which the HTTPS proxy holds the requests of a service that is between two tasks. */

/** A request that has waited this long for a task gets 503. */
export const REQUEST_HOLD_MS = 60_000;
