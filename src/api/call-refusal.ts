/** Why a call has failed, as data for callers that act on it. It travels beside the message, which is for people. */
export interface CallRefusal {
  readonly kind:
    | "docker-leader" // Only a tswarm leader can do this, and one of Docker's managers leads.
    | "in-use" // The secret, config or network cannot be removed while something uses it.
    | "sibling-node" // The volume can only move to a node that has another budget member.
    | "lost-image" // No node that is up has a layer of the cluster's image, so it must be pushed again.
    | `${"missing" | "unexecutable"}-command` // The program of a one-off task cannot be started.
    | "faulty-backup" // A failed backup has left a snapshot in the repository that must not be restored.
    | "unreadable-backup"; // The backup is damaged.
  /** For the two kinds about backups, which a node reports to the leader. */
  readonly backupId?: string | undefined;
  readonly cause?: string | undefined;
}

const KIND_TRAILER = "tswarm-refusal";

/** Returns the gRPC trailers in which clients get a refusal. */
export function refusalTrailers(refusal: CallRefusal | undefined): Record<string, string> {
  return refusal ? { [KIND_TRAILER]: refusal.kind } : {};
}

export function refusalIn(trailers: Readonly<Record<string, unknown>> | undefined): CallRefusal | undefined {
  const kind = trailers?.[KIND_TRAILER] as CallRefusal["kind"] | undefined;
  return kind ? { kind } : undefined;
}
