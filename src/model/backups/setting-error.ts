/** A label, or a setting or secret of a target, cannot be used. The message is one line, and quotes nothing secret. */
export class BackupSettingError extends Error {}
