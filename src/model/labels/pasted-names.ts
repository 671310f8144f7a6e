/** Reads the names of labels that were copied from a web page, a chat or a word processor. The module is pure. */

const INVISIBLE = /[\p{White_Space}\p{Cc}\p{Cf}\p{Default_Ignorable_Code_Point}\u2800]/gu;
const QUOTES = /[\p{Quotation_Mark}`´′″]/gu;
const DASHES = /\p{Dash}/gu;

/** Traefik's labels that decide who gets in. It takes any name for a router or a middleware. */
const TRAEFIK_GUARD = new RegExp(
  `^traefik\\.(?:${[
    /(?:http|tcp)\.routers\.[^.]+\.(?:middlewares|entrypoints|tls\.options)/.source,
    /(?:http|tcp)\.middlewares\.[^.]+\.(?:(?:basic|digest|forward)auth|ip(?:allow|white)list|chain)\.[\w.]+/.source,
    /(?:[\w-]+\.)?frontend\.(?:auth|whitelist)[\w.]*/.source,
  ].join("|")})$`,
  "i",
);

/** Returns a name without spaces, quotes and invisible characters, and with ASCII's hyphens and letters. */
export function plainName(name: string): string {
  if (/^\w[\w./-]*$/.test(name)) return name;
  const plain = name.replace(QUOTES, "").normalize("NFKC").replace(INVISIBLE, "").replace(DASHES, "-");
  // YAML takes the dash of a list for a part of the key if a no-break space follows it.
  return plain.replace(/^-/, "");
}

/** Whether a name would restrict access in Traefik if it were plain, and does not as it is. */
export function isPastedTraefikGuard(name: string): boolean {
  return TRAEFIK_GUARD.test(plainName(name)) && !(TRAEFIK_GUARD.test(name) && /^[ -~]*$/.test(name));
}

/** Writes the characters that cannot be seen, or told from a space or a hyphen, as JSON's escapes. */
export function showInvisible(text: string): string {
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  const shown = (character: string): string =>
    [" ", "-"].includes(character) ? character : character.split("").map(escaped).join("");
  return text.replace(INVISIBLE, shown).replace(DASHES, shown);
}
