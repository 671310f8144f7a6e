/** Reads the commands and files in the code blocks of a guide. */
import { chapters } from "../docs/markdown.js";

export interface Example {
  readonly chapter: string;
  /** A block without commands counts as a file, even if it shows a message. */
  readonly kind: "command" | "file";
  readonly text: string;
  /** The output that the guide shows below a command. */
  readonly shown: string;
  /** Where its prompt says that it is typed: `host2`, `deploy@host1` or `laptop`. */
  readonly on?: string;
}

const PROMPT = /^(?:(host\d)#|([\w@]*)\$) /;

/** Returns the guide of a name such as "stacks", or such as "cluster#Failover", which stands for one chapter. */
export function guideOf(name: string): string {
  return name.split("#")[0]!;
}

/**
 * Every line of an sh block is a command. In a block without a language, commands follow a prompt.
 * @param name a guide, or GUIDE#CHAPTER
 */
export function examplesOf(name: string): readonly Example[] {
  const guide = guideOf(name);
  const all = [...chapters(`docs/${guide}.md`)];
  const chosen = all.filter(([chapter]) => name === guide || name === `${guide}#${chapter}`);
  return chosen.flatMap(([chapter, text]) =>
    [...text.matchAll(/^ *```(\w*)\n(.*?)\n *```$/gms)].flatMap(([, language = "", block = ""]) =>
      readBlock(language, block).map((example) => ({ chapter, ...example })),
    ),
  );
}

function readBlock(language: string, block: string): readonly Omit<Example, "chapter">[] {
  const lines = block.split(/(?<!\\)\n/);
  if (language === "sh" && !block.startsWith("TSWARMD_FLAGS=")) {
    return lines.filter((line) => /^[^#]/.test(line)).map((text) => ({ kind: "command", text, shown: "" }));
  }
  if (language !== "" || !PROMPT.test(block)) return [{ kind: "file", text: `${block}\n`, shown: "" }];
  const starts = lines.flatMap((line, at) => (PROMPT.test(line) ? at : []));
  return starts.map((start, index) => {
    const [prompt, host, login] = PROMPT.exec(lines[start]!)!;
    const shown = lines.slice(start + 1, starts[index + 1]).join("\n");
    return { kind: "command", text: lines[start]!.slice(prompt.length), shown, on: host || login || "laptop" };
  });
}

/** Replaces the guides' domains as a reader does, because tswarm does not ask Let's Encrypt for them. The new top-level domain does not exist. */
export function withOwnDomain(text: string): string {
  return text.replaceAll("YOUR_EMAIL", "me@example.com").replace(/\bexample\.(com|org)\b/g, "$&.tswarm");
}

/** Returns the words of the shown output that the real one lacks. IDs, sizes and times differ in each run, so words with digits and units of time do not count. */
export function missingWords(shown: string, output: string): readonly string[] {
  const wordsOf = (text: string): readonly string[] => text.match(/\b[A-Za-z]+\b/g) ?? [];
  const printed = new Set(wordsOf(output));
  return wordsOf(shown).filter((word) => !printed.has(word) && !/^(second|minute|hour|day)s?$/.test(word));
}
