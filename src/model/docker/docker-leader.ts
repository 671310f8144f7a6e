/** The refusal of a call that needs one of tswarm's managers to lead. Managers write it, and clients recognize it. */

const REASON = "is not possible while one of Docker's managers is the leader";

/** @param what the subject of the sentence @param hostname the manager that answers */
export function dockerLeaderText(what: string, hostname: string): string {
  return `${what} ${REASON}: run "tsctl debug transfer ${hostname}" on ${hostname} to make it the leader`;
}

export function isDockerLeaderRefusal(error: unknown): error is Error {
  return error instanceof Error && error.message.includes(REASON);
}
