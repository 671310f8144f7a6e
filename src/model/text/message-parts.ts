/**
 * Divides a message of one line into the parts that tsctl and the dashboard show on lines of their own. Logs, events,
 * JSON and RPC errors keep the one line. Only the layout depends on this module, and no decision. It is pure.
 *
 * A message is a list of clauses with "; " between them: what failed, then causes and effects, then advice. Advice
 * that ends with `run "COMMAND"` or `see "COMMAND"` shows its command apart, where it can be copied.
 */

/** A command that helps, after what it is for. */
export type Hint = readonly [purpose: string, command: string];

export interface MessageParts {
  /** What failed. It stands alone, because a script or a notification may show nothing else. */
  readonly headline: string;
  /** Whole sentences. One that begins with a space is quoted from elsewhere, such as a log. */
  readonly details: readonly string[];
  readonly hints: readonly Hint[];
}

/** Quotes and all kinds of brackets keep a semicolon from ending a clause, as in a quoted command or firewall rule. */
const CLAUSE = /(?:"[^"]*"|(?<= )'[^']*'(?![a-z])|\{[^{}]*\}|\([^()]*\)|\[[^\][]*\]|[^;]|;(?! ))+/g;
const ENDS_WITH_COMMAND =
  /^((?:.* )?(?:run|see)) "((?:sudo |tsctl|tswarmd|docker|systemctl|journalctl|ssh|git|apt|chmod )[^"]*)"$/i;

/** A clause may begin with the name of a service, a file or a program, which must keep its case. These are no names. */
const OPENING_WORDS = new Set(
  `a about access add after all allow also an another answer any as ask at attach because before begin behind
  both bring build but by change check choose close compare connect containers convert copy correct
  create data define delete deploy did do download drain each earlier edit either else enable end
  events every exclude exempt fetch find finish first fix for free from give go here however if in
  indent inside inspect install instead it its join keep label later leave let list log look make
  meanwhile more most mount move name neither networks new no nobody node nodes none not nothing now
  old omit on once one only open or other others otherwise outside pass please promote publish
  publishing pull push put putting quote raise read recreate redirect reinstall remove rename repair
  repeat replace replication restart restore resume return review revoke roll rotate run save say
  scale see send separate service services set several shorten since so some specify start stop store such
  switch take task tasks templates test that the their then there these they this those to try two
  type unless unlike until update upgrade use values visitors wait what when where whether which while
  with without write you your`.split(/\s+/),
);

/** A refusal may begin with this, but its first line has to say what is wrong. */
const UNCHANGED = { prefix: "nothing was changed: ", sentence: "Nothing was changed." } as const;

export function messageParts(message: string): MessageParts {
  const isUnchanged = message.startsWith(UNCHANGED.prefix);
  const [headline = "", ...clauses] = clausesOf(isUnchanged ? message.slice(UNCHANGED.prefix.length) : message);
  const hints: Hint[] = [];
  // Advice in the middle stays where it is, because what follows may depend on it, as "otherwise" does.
  for (let hint = hintOf(clauses.at(-1)); hint; hint = hintOf(clauses.at(-1))) {
    hints.unshift(hint);
    clauses.pop();
  }
  return { headline, details: [...clauses.map(asSentence), ...(isUnchanged ? [UNCHANGED.sentence] : [])], hints };
}

/**
 * Undoes the layout in what a tsctl without a screen has printed, so that each message is one line again. That nothing
 * was changed comes first in that line, also if it was a later clause of the message, because both look the same.
 */
export function oneLine(printed: string): string {
  return printed.replace(/^tsctl: .*(?:\n{1,2} {2}.+)+/gm, (message) => {
    const [headline = "", ...lines] = message.slice("tsctl: ".length).split(/\n+ +/);
    const prefix = lines.includes(UNCHANGED.sentence) ? UNCHANGED.prefix : "";
    const clauses = lines.filter((line) => line !== UNCHANGED.sentence).map(asClause);
    return `tsctl: ${prefix}${[headline, ...clauses].join("; ")}`;
  });
}

function asClause(line: string): string {
  const [, purpose, command] = /^(.*?): {2,}(.*)$/.exec(line) ?? [];
  const clause =
    purpose === undefined
      ? line.replace(/\.$/, "")
      : `${purpose}${/\b(?:run|see)$/i.test(purpose) ? "" : ", run"} "${command}"`;
  return clause.replace(/^[A-Z][a-z]*(?=,? )/, (word) =>
    OPENING_WORDS.has(word.toLowerCase()) ? word.toLowerCase() : word,
  );
}

export function clausesOf(message: string): string[] {
  return (message.match(CLAUSE) ?? []).map((clause) => clause.trim()).filter((clause) => clause !== "");
}

export function asSentence(clause: string): string {
  return /[.:?!…]$/.test(clause) ? withCapital(clause) : `${withCapital(clause)}.`;
}

/** Whether a clause tells the reader what to do, so that it belongs after the facts. */
export function isAdvice(clause: string): boolean {
  return /^(?:to|add|correct|create|deploy|repeat|otherwise) /.test(clause);
}

export function hintOf(clause: string | undefined): Hint | undefined {
  const [, purpose, command] = ENDS_WITH_COMMAND.exec(clause ?? "") ?? [];
  if (purpose === undefined || command === undefined) return undefined;
  return [withCapital(purpose.replace(/^(to .*), run$/i, "$1")), command];
}

function withCapital(clause: string): string {
  const [word = ""] = clause.split(/,? /, 1);
  return OPENING_WORDS.has(word) ? word[0]!.toUpperCase() + clause.slice(1) : clause;
}
