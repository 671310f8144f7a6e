/** Only src/model/status looks into the text of a status. Other code may compare two texts, show one, or pass it on. */
import test from "ava";
import { projectFiles, sourceText } from "../../sources.js";

/** The message or the error of a task's or an update's status. That of a node has no report. */
const TEXT = String.raw`(?<![nN]ode[?!]?\.)\b(?:status|updateStatus)[?!]?\.(?:message|err)\b`;
const ASSIGNED = new RegExp(String.raw`\bconst (\w+) = [^;(]*${TEXT}`, "g");
const DESTRUCTURED = /\bconst \{([^}]*)\} = [\w.?!]*(?<![nN]ode[?!]?\.)\b(?:status|updateStatus)\b/g;
const METHODS = "startsWith|endsWith|includes|indexOf|lastIndexOf|search|match|matchAll|split|slice|replace|replaceAll";

/** Returns the numbers of the lines that search a status's text, also by way of a constant in the same function. */
function searches(source: string): readonly number[] {
  const lines = new Set<number>();
  for (const { 0: body, index: start } of source.matchAll(/.+?(?:\n {0,2}\}\n\n|$)/gs)) {
    const names = [
      ...[...body.matchAll(ASSIGNED)].map(([, name]) => name),
      ...[...body.matchAll(DESTRUCTURED)].flatMap(([, fields]) => fields!.match(/\b(?:message|err)\b/g) ?? []),
    ];
    const text = `(?:${[TEXT, ...names.map((name) => String.raw`(?<![.\w])${name}\b`)].join("|")})`;
    const forms = [
      String.raw`${text}(?: \?\? ""\))?[?!]?\s*\.(?:${METHODS})\(`,
      String.raw`(?:\.(?:test|exec|includes|has)|\bsays)\([\w.?!]*?${text}`,
      `${text} [!=]== (?:"[^"]|[A-Z_]{3})`,
    ];
    for (const { index } of body.matchAll(new RegExp(forms.join("|"), "g"))) {
      lines.add(source.slice(0, start + index).split("\n").length);
    }
  }
  return [...lines];
}

for (const [code, isSearch] of [
  ['task.status?.message.startsWith("a")', true],
  ['(status?.err ?? "").replace(IDS, "")', true],
  ["PATTERN.exec(task.status!.err)", true],
  ["service.updateStatus?.message === WORDS", true],
  ['const said = task.status?.message ?? ""; return /a/.test(said);', true],
  ['const { err = "" } = task.status ?? {}; return err.includes("a");', true],
  ["task.status?.err === previous.status?.err", false],
  ['task.status?.err !== ""', false],
  ['node.status.message.split("; ")', false],
] as const) {
  test(`this is ${isSearch ? "a" : "no"} search in a status: ${code}`, (t) => {
    t.is(searches(code).length > 0, isSearch);
  });
}

test("no source outside src/model/status searches the status of a task or of an update", (t) => {
  const sources = projectFiles("src").filter((path) => /\.tsx?$/.test(path) && !path.startsWith("src/model/status/"));
  const found = sources.flatMap((path) => {
    const source = sourceText(path);
    return /status\b/i.test(source) ? searches(source).map((line) => `${path}:${line}`) : [];
  });
  t.deepEqual(found, [], "ask readReport or one of its neighbours");
});
