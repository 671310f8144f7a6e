/** The sentences in which a node names a bad backup. Older leaders match them, so they must not change. Pure. */

export const FAULTY_BACKUP = /; the faulty backup (\w+) is still in /;
export const UNREADABLE_BACKUP = /backup (\w+) cannot be restored, because (.*?)(?:: choose another|$)/;
export const BACKUP_FAULTS: readonly RegExp[] = [FAULTY_BACKUP, UNREADABLE_BACKUP];

/** @param cause why the snapshot is no backup @param repository its name */
export function faultyBackupText(id: string, cause: string, repository: string): string {
  return `${cause}; the faulty backup ${id} is still in ${repository}: do not restore it`;
}

export function unreadableBackupText(id: string, cause: string): string {
  return `backup ${id} cannot be restored, because ${cause}: choose another backup; "tsctl backup verify" finds those that are whole`;
}
