import { UsageError } from "./failure.js";

/** A reason that begins like this has the flag as its subject, and follows it without a colon. */
const PREDICATE = /^(?:requires|cannot be|applies|only applies) /;

/** Reads the flags of one command, each through the function that checks its values. */
export class FlagReader {
  constructor(private readonly flags: Readonly<Record<string, unknown>>) {}

  /** Tells whether the flag was given; also true for `--no-NAME`, which stands for a false NAME. */
  has(flag: string): boolean {
    if (flag.startsWith("--no-")) return this.isFalse(flag.replace("--no-", "--"));
    return this.raw(flag) !== undefined;
  }

  /** Tells whether a flag without a value was given. */
  isSet(flag: string): boolean {
    return this.raw(flag) === true;
  }

  /** Tells whether `--no-NAME` was given, which stands for a false NAME. */
  isFalse(flag: string): boolean {
    return this.raw(flag) === false;
  }

  /** Tells which one of `--NAME` and `--no-NAME` was given; undefined for neither. */
  switched(flag: string): boolean | undefined {
    return this.raw(flag) as boolean | undefined;
  }

  /** Returns the value of a flag, undefined when it was not given. @throws UsageError */
  value<T>(flag: string, parse: (text: string, flag: string) => T): T | undefined {
    const text = this.raw(flag);
    return text === undefined ? undefined : parse(String(text), flag);
  }

  /** Returns the values of a flag that may be repeated; empty when it was not given. @throws UsageError */
  values<T>(flag: string, parse: (text: string, flag: string) => T): T[] {
    return this.texts(flag).map((text) => parse(text, flag));
  }

  /** Returns the values of a flag that may be repeated; undefined when it was not given. */
  valuesIfGiven<T>(flag: string, parse: (text: string, flag: string) => T): T[] | undefined {
    return this.has(flag) ? this.values(flag, parse) : undefined;
  }

  texts(flag: string): readonly string[] {
    return (this.raw(flag) as readonly string[] | undefined) ?? [];
  }

  /** Rejects flags that have no meaning for this command. @throws UsageError */
  refuse(flags: readonly string[], why: string): void {
    const given = flags.find((flag) => this.has(flag));
    if (given !== undefined) throw new UsageError(`${given}${PREDICATE.test(why) ? "" : ":"} ${why}`);
  }

  private raw(flag: string): unknown {
    return this.flags[flag.replace(/^--/, "").replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase())];
  }
}

/** Returns the text of a flag unchanged. @throws UsageError when it is empty */
export function nonEmpty(text: string, flag: string): string {
  if (text === "") throw new UsageError(`${flag}: the value must not be empty`);
  return text;
}

/** Removes the fields that are undefined, so that spreading the rest over an object keeps the object's own values. */
export function withoutUndefined<T extends object>(object: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  return Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)) as never;
}
