/** The errors by which a node names a bad backup, each beside its reader. Nodes of all releases use these words. This module is pure. */

const FAULTY = /; the faulty backup (\w+) is still in /;
const UNREADABLE = /backup (\w+) cannot be restored, because (.*?)(?:: choose another|$)/;
export const BACKUP_FAULTS: readonly RegExp[] = [FAULTY, UNREADABLE];

/** @param cause why the snapshot is no backup @param repository its name */
export function faultyBackupText(id: string, cause: string, repository: string): string {
  return `${cause}; the faulty backup ${id} is still in ${repository}: do not restore it`;
}

export function faultyBackupIn(error: string): string | undefined {
  return FAULTY.exec(error)?.[1];
}

export function unreadableBackupText(id: string, cause: string): string {
  return `backup ${id} cannot be restored, because ${cause}: choose another backup; "tsctl backup verify" finds those that are whole`;
}

export function unreadableBackupIn(error: string): { readonly id: string; readonly cause: string } | undefined {
  const [, id, cause = ""] = UNREADABLE.exec(error) ?? [];
  return id === undefined ? undefined : { id, cause };
}
