/** The most statements and calls of one evaluation. It is ample for a configuration file, and keeps a loop from blocking a manager or an agent. */
export const MAX_STEPS = 100_000;
/** The longest output, which bounds a template's memory at about eight times the largest config. */
export const MAX_TEXT_LENGTH = 8 * 1024 * 1024;
/** The deepest nesting of actions and template calls, which keeps the recursive parser and evaluator far from a stack overflow. */
export const MAX_DEPTH = 100;

/** An error in a template, described in one line. */
export class TemplateError extends Error {
  override readonly name = "TemplateError";
  constructor(
    message: string,
    /** The position of the error in the template's text. */
    readonly at: number,
    /** Whether the template fails with any data: for a field that never exists, but not for an entry that a map may have. */
    readonly isCertain: boolean,
  ) {
    super(message);
  }
}
