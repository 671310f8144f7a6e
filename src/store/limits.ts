/** The limits of one log entry, which are the same as in SwarmKit's managers. */

/** The number of changed objects after which a batch starts a new entry, as in SwarmKit. */
export const MAX_CHANGES_PER_COMMIT = 200;
/** The largest size of one entry in bytes, as in SwarmKit. */
export const MAX_TRANSACTION_BYTES = 1.5 * 1024 * 1024;
/** The number of bytes after which a batch starts a new entry. As in SwarmKit, a quarter is left for the item that crosses this limit. */
export const BATCH_BYTES = (MAX_TRANSACTION_BYTES * 3) / 4;
