const URL_PASSWORD = /(:\/\/[^\s/:@]*):[^\s/]+@/g;

/** Replaces the password of each URL in a text, as in `postgres://shop:(hidden)@db/shop`. */
export function withoutUrlPasswords(text: string): string {
  return text.replace(URL_PASSWORD, "$1:(hidden)@");
}
