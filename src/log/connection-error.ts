/** Reduces the text that grpc-js gives a failed connection to its cause. This module is pure. */

const WRAPPED = /No connection established\. Last error: (?:Error: )?(.*?)\. Resolution note: ?/g;

/** Use this only on a text that is shown, because the code that retries a call recognizes the original words. */
export function plainConnectionError(text: string): string {
  return text.replace(WRAPPED, (_, cause: string) => (cause === "null" ? "no connection established" : cause));
}
