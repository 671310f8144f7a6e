/** Applies the rules of `.dockerignore`: patterns begin at the context, a folder includes its content, and the last match decides. */
import { posix } from "node:path";
import { attempt } from "../async/attempt.js";

interface Rule {
  readonly pattern: string;
  readonly expression: RegExp;
  readonly isException: boolean;
}

const WILDCARDS: Readonly<Record<string, string>> = { "**/": "(?:.*/)?", "**": "(?:.*/)?", "*": "[^/]*", "?": "[^/]" };

/** Its paths are relative to the context. */
export class DockerIgnore {
  readonly #rules: readonly Rule[];

  constructor(text: string) {
    this.#rules = text.split("\n").flatMap((line) => ruleOf(line.trim()) ?? []);
  }

  ignores(path: string): boolean {
    return this.#rules.findLast(({ expression }) => expression.test(path))?.isException === false;
  }

  /** Whether a folder is ignored, and no exception can bring back a file in it. */
  ignoresAllIn(folder: string): boolean {
    const at = this.#rules.findLastIndex(({ expression }) => expression.test(folder));
    if (at < 0 || this.#rules[at]!.isException) return false;
    return !this.#rules.slice(at).some(({ isException, pattern }) => isException && mayMatchIn(folder, pattern));
  }
}

function ruleOf(line: string): Rule | undefined {
  if (line === "" || line.startsWith("#")) return undefined;
  const pattern = posix.normalize(line.replace(/^!\s*/, "")).replace(/^\/+|\/+$/g, "");
  const expression = attempt(() => new RegExp(`^${sourceOf(pattern)}(?:/|$)`));
  return expression && { pattern, expression, isException: line.startsWith("!") };
}

/** Docker lets `**` match a part of a name only at the end of a pattern, or before plain text at its beginning. */
function sourceOf(pattern: string): string {
  if (/^\*\*[^*?[/][^*?[]*$/.test(pattern)) return `.*${sourceOf(pattern.slice(2))}`;
  if (pattern.endsWith("**")) return `${sourceOf(pattern.slice(0, -2))}.*`;
  return pattern.replace(/\\.|\*\*\/|\*\*|[*?.+(){}|$]/g, (sign) => WILDCARDS[sign] ?? RegExp.escape(sign.at(-1)!));
}

function mayMatchIn(folder: string, pattern: string): boolean {
  if (!pattern.includes("**") && pattern.split("/").length <= folder.split("/").length) return false;
  const [start = ""] = pattern.split(/[*?[\\]/);
  return start.startsWith(`${folder}/`) || `${folder}/`.startsWith(start);
}
