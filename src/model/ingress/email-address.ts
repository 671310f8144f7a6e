const MAX_LENGTH = 254;
/** It has no character that a mailto: URL would have to escape. */
const EMAIL = /^[\w.!$'*+~-]+@[a-z0-9-]+(\.[a-z0-9-]+)+$/i;

/** Whether a text can be the contact of an ACME account. */
export function isEmailAddress(text: string): boolean {
  return text.length <= MAX_LENGTH && EMAIL.test(text);
}
