/** How a label is declared. Each feature has a table of these; `npm run docs` writes the manual's page and the clients' table from them. */

/** What carries a label. A "mount" has the labels of a volume in a service's mount. */
export type LabelPlace =
  "service" | "container" | "mount" | "volume" | "cluster" | "node" | "network" | "secret" | "config";

export interface Label {
  /** A name that ends in a dot stands for all that begin with it. */
  readonly name: string;
  /** Where it has an effect; the usual place comes first. */
  readonly places: readonly LabelPlace[];
  /** tswarm sets it itself, so it is neither documented nor suggested. */
  readonly isInternal?: boolean;
  /** It restricts access, so it is refused when it is misspelled. Other labels then get a warning. */
  readonly restrictsAccess?: boolean;
  /** The unknown names that are refused in its places, or in all places if it restricts access. */
  readonly reserves?: RegExp;
  /** What it says, for the manual. */
  readonly description?: string;
  /** The values that it takes. It completes "… is not". */
  readonly form?: string;
  /** Returns whether a value is good, or the reason why it is not. Without it, the feature checks the value together with others. */
  readonly parse?: (text: string) => boolean | string;
}

/** @param rest the form alone, or any other fields */
export function serviceLabel(name: string, description: string, rest: string | Partial<Label>): Label {
  return { name, places: ["service"], description, ...(typeof rest === "string" ? { form: rest } : rest) };
}

export function containerLabel(name: string, description: string, rest: string | Partial<Label>): Label {
  return { ...serviceLabel(name, description, rest), places: ["container"] };
}

export function internalLabel(name: string, ...places: readonly LabelPlace[]): Label {
  return { name, places, isInternal: true };
}

/** Declares the form and the parser of a label that takes one of some words. An empty word is accepted, but not named. */
export function oneOf(...words: readonly string[]): Pick<Label, "form" | "parse"> {
  const named = words.filter((word) => word !== "");
  return { form: `${named.slice(0, -1).join(", ")} or ${named.at(-1)}`, parse: (text) => words.includes(text) };
}
