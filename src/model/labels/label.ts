/** How a label is declared. Each feature has a table of these; `npm run docs` writes the manual's page and the clients' table from them. */

/** What carries a label. A "mount" has the labels of a volume in a service's mount. */
export type LabelPlace = "service" | "container" | "mount" | "volume" | "cluster" | "node" | "network";

/** What clients know about a label. */
export interface LabelName {
  readonly name: string;
  /** Where it has an effect; the usual place comes first. */
  readonly places: readonly LabelPlace[];
  /** tswarm sets it itself, so it is neither documented nor suggested. */
  readonly isInternal?: boolean;
}

export interface Label extends LabelName {
  /** What it does, for the manual. */
  readonly description?: string;
  /** The values that it takes. It completes "… is not". */
  readonly form?: string;
  /** Returns whether a new value is good, or the reason why it is not. Without it, the feature checks the value together with others. */
  readonly parse?: (text: string) => boolean | string;
  /** It restricts access, so it is refused when it is misspelled or misplaced. Other labels then get a warning. */
  readonly restrictsAccess?: boolean;
  /** The unknown names that are refused in its places, or in all places if it restricts access. */
  readonly reserves?: RegExp;
}

/** Declares the form and the parser of a label that takes one of some words. */
export function oneOf(...words: readonly string[]): Required<Pick<Label, "form" | "parse">> {
  return { form: `${words.slice(0, -1).join(", ")} or ${words.at(-1)}`, parse: (text) => words.includes(text) };
}
