/** Reads the password files that `htpasswd` writes. No message quotes a line, which may hold a password. This module is pure. */

export const MAX_PASSWORD_FILE_BYTES = 256 * 1024;
/** The most that htpasswd allows for bcrypt, and about as many seconds of SHA crypt. */
const MAX_COST = 17;
const MAX_ROUNDS = 10_000_000;
const HASHES: readonly RegExp[] = [
  /^\$2[aby]\$(?:0[4-9]|[1-3]\d)\$[./A-Za-z0-9]{53}$/,
  /^\$(?:apr1|1)\$[./A-Za-z0-9]{1,8}\$[./A-Za-z0-9]{22}$/,
  /^\$5\$(?:rounds=[1-9]\d{3,8}\$)?[./A-Za-z0-9]{1,16}\$[./A-Za-z0-9]{43}$/,
  /^\$6\$(?:rounds=[1-9]\d{3,8}\$)?[./A-Za-z0-9]{1,16}\$[./A-Za-z0-9]{86}$/,
  /^\{SHA\}[+/A-Za-z0-9]{27}=$/,
];
const ADVICE = 'make the line with "htpasswd -nB USER"';

interface Line {
  readonly number: number;
  readonly user: string;
  readonly hash: string | undefined;
}

/** Returns why the text cannot serve as a password file, such as `line 3 has no user name: …`. */
export function passwordFileProblem(text: string): string | undefined {
  if (new TextEncoder().encode(text).length > MAX_PASSWORD_FILE_BYTES) {
    return `it is larger than ${MAX_PASSWORD_FILE_BYTES / 1024} KiB; use a login service for so many users`;
  }
  const seen = new Map<string, number>();
  for (const line of linesOf(text)) {
    const earlier = seen.get(line.user);
    const problem = lineProblem(line) ?? (earlier && `has the same user as line ${earlier}; remove one of them`);
    if (problem) return `line ${line.number} ${problem}`;
    seen.set(line.user, line.number);
  }
  return seen.size === 0 ? 'the password file lists no user; make a line with "htpasswd -nB USER"' : undefined;
}

/** Returns the hash of each user, of a text in which {@link passwordFileProblem} finds nothing. */
export function passwordHashes(text: string): Map<string, string> {
  return new Map(linesOf(text).map(({ user, hash = "" }) => [user, hash]));
}

function linesOf(text: string): Line[] {
  return text.split("\n").flatMap((raw, index) => {
    // This also removes a byte order mark and a carriage return.
    const line = raw.trim();
    // Apache and nginx allow a comment as a third field.
    const [user = "", hash] = line.split(":");
    return line === "" || line.startsWith("#") ? [] : [{ number: index + 1, user, hash }];
  });
}

function lineProblem({ user, hash }: Line): string | undefined {
  if (/[\p{Cc}\uFFFD]/u.test(user)) return "is not text in UTF-8; save the file in that encoding";
  if (hash === undefined) return `is not USER:HASH; ${ADVICE}`;
  if (user === "") return `has no user name; ${ADVICE}`;
  if (hash.startsWith("$$")) return 'has "$$" as in a Compose file; write each "$" once in a secret';
  if (/^[^,]+,[^,$]+$/.test(hash) && isHash(hash.split(",")[0]!)) return "has several users; give each its own line";
  if (!isHash(hash)) {
    return /^[${]/.test(hash)
      ? `has a hash that is damaged or of an unknown kind; ${ADVICE}`
      : `has a password in clear text, or a hash that is damaged or too weak; ${ADVICE}`;
  }
  const [, cost = 0, rounds = 0] = /^\$(?:2.\$(\d+)|[56]\$rounds=(\d+))/.exec(hash) ?? [];
  const isTooSlow = Number(cost) > MAX_COST || Number(rounds) > MAX_ROUNDS;
  return isTooSlow ? `has a hash that takes too long to check; ${ADVICE}` : undefined;
}

function isHash(text: string): boolean {
  return HASHES.some((form) => form.test(text));
}
