/**
 * The host names in a list of destinations: `api.example` or `*.mirror.example`. A pattern is such a name in lower case
 * and without a final dot. The module is pure.
 */
import { plainName } from "../labels/pasted-names.js";

const WILDCARD = "*.";
const MAX_LENGTH = 253;
const LABEL = /^[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/;
/** No top-level domain begins with a digit or has only one character, and `10.0.0.xx` is no name that anybody means. */
const LIKE_AN_ADDRESS = /(?:^|\.)(?:[^a-z.][^.]*|[a-z])$|^(?:\d+\.){2,3}[^.]*$/;

/** Returns the pattern that a text stands for; undefined if it is no host name. */
export function namePattern(text: string): string | undefined {
  // Only ASCII is folded, since the Kelvin sign would become a "k".
  const pattern = text.replace(/[A-Z]/g, (letter) => letter.toLowerCase()).replace(/\.$/, "");
  const labels = (isWildcard(pattern) ? pattern.slice(WILDCARD.length) : pattern).split(".");
  const isName = pattern.includes(".") && pattern.length <= MAX_LENGTH && labels.every((label) => LABEL.test(label));
  return isName && !LIKE_AN_ADDRESS.test(pattern) ? pattern : undefined;
}

/** Says how to correct a text that seems meant as a host name, as the end of a sentence; undefined for other texts. */
export function nameMistake(text: string): string | undefined {
  if (text.includes("://")) return "is a URL; write its host and port, such as api.example.com:443";
  if (/^localhost\.?$/i.test(text))
    return "is the task itself, and needs no entry; to allow the task's node, write host-gateway";
  if (plainName(text) !== text && /^[ -~]*$/.test(plainName(text))) {
    return `has quotes or invisible characters; write ${plainName(text)}`;
  }
  if (/^[a-z][\w-]*\.?$/i.test(text))
    return "is not a full host name; write the name with its domain; services on the task's own networks need no entry";
  if (/^[\d.*x-]+$/i.test(text) || !/[a-z]{2}/i.test(text)) return undefined;
  if (text.startsWith(".")) return `begins with a dot; write *${text} for all names in that domain`;
  if (text.includes("*")) return "has a misplaced *; a wildcard must be the whole first label, as in *.example.com";
  if (/[^\x20-\x7e]/.test(text)) return "has characters that are not ASCII; write the name in Punycode (xn--…)";
  return undefined;
}

export function isWildcard(pattern: string): boolean {
  return pattern.startsWith(WILDCARD);
}

/**
 * Whether a pattern stands for a name. A wildcard stands for one or more labels.
 * @param key the name in lower case and without a final dot, in which a backslash precedes a dot within a label
 */
export function matchesName(pattern: string, key: string): boolean {
  if (!isWildcard(pattern)) return pattern === key;
  const domain = pattern.slice(1);
  return key.length > domain.length && key.endsWith(domain) && !key.includes("\\");
}
