/** The sentences in which a node names a bad backup. Pure. */

/** @param cause why the snapshot is no backup @param repository its name */
export function faultyBackupText(id: string, cause: string, repository: string): string {
  return `${cause}; the faulty backup ${id} is still in ${repository}: do not restore it`;
}

export function unreadableBackupText(id: string, cause: string): string {
  return `backup ${id} cannot be restored, because ${cause}: choose another backup; "tsctl backup verify" finds those that are whole`;
}
