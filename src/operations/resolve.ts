import { ClientError, NotFoundError } from "./failure.js";

/** The properties of an object by which an argument finds it. */
export interface Candidate {
  readonly id: string;
  /** The name of a service, network or task, or the hostname of a node. */
  readonly name: string;
  /** Tells the candidate from others of the same name in an error, such as "network web". */
  readonly shownAs?: string;
}

/** How many matches of an ambiguous argument are listed, so that the error stays short. */
const MAX_SHOWN = 5;

/**
 * Finds the object that an argument means: by its full id, then by its name (exact, then in any case), then by a prefix that only one id has.
 * @param kind the word for such an object in messages, "service"
 * @throws ClientError when there is none, or when several fit
 */
export function pickOne<T extends Candidate>(kind: string, argument: string, candidates: readonly T[]): T {
  if (argument === "") throw new NotFoundError(`no such ${kind}: the argument is empty`);
  const lower = argument.toLowerCase();
  const rules: readonly ((candidate: T) => boolean)[] = [
    ({ id }) => id === argument,
    ({ name }) => name === argument,
    ({ name }) => name.toLowerCase() === lower,
    ({ id }) => id.startsWith(argument),
  ];
  for (const rule of rules) {
    const found = distinct(candidates.filter(rule));
    if (found.length === 1) return found[0]!;
    if (found.length > 1) throw ambiguous(kind, argument, found);
  }
  const ofStacks = candidates.map(({ name }) => name).filter((name) => name.endsWith(`_${argument}`));
  const hint = ofStacks.length > 0 ? `; try ${ofStacks.slice(0, MAX_SHOWN).join(" or ")}` : "";
  throw new NotFoundError(`no such ${kind}: ${argument}${hint}`);
}

function distinct<T extends Candidate>(candidates: readonly T[]): T[] {
  return [...new Map(candidates.map((candidate) => [candidate.id, candidate])).values()];
}

function ambiguous(kind: string, argument: string, found: readonly Candidate[]): ClientError {
  const shown = found
    .slice(0, MAX_SHOWN)
    .map(({ id, name, shownAs = name }) => (shownAs === "" ? id : `${id} (${shownAs})`));
  if (found.length > MAX_SHOWN) shown.push(`${found.length - MAX_SHOWN} more`);
  return new ClientError(
    `${kind} ${argument} is ambiguous (${found.length} matches): ${shown.join(", ")}; specify the one that you mean by its full ID`,
  );
}

/** Tells whether an argument may be an id or a part of one: ids are written in base 36. */
export function mayBeId(argument: string): boolean {
  return /^[0-9a-z]{1,25}$/.test(argument);
}
