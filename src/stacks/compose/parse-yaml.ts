/** Turns the text of a YAML file into {@link Node}s, by YAML 1.2 and with merge keys. Every scalar keeps the text that the user wrote. */
import {
  Composer,
  type CST,
  type Document,
  type ErrorCode,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  type Pair,
  Parser,
  visit,
  type YAMLMap,
  type Node as YamlNode,
} from "yaml";
import { decodeText } from "../../model/text/decode.js";
import { errorAt, type Mapping, type Node, type Source, StackFileError, scalarAt } from "./node.js";

/** The maximum nesting depth: the deepest key of the Compose specification is at a tenth of that. */
const MAX_DEPTH = 100;
/** The maximum size of a file after alias expansion: aliases of aliases can make gigabytes of a few lines. */
const MAX_CHARACTERS = 20_000_000;
/** The maximum size of a file: room for the largest config as `content`. */
export const MAX_FILE_BYTES = 2 * 1024 * 1024;
/** The maximum number of YAML tokens, of which a line has about eight. The parser needs up to 500 bytes for each, so a small file can exhaust memory too. */
const MAX_TOKENS = 500_000;
/** The tokens that begin a collection or an entry of one in a single character. They take more memory, and count as {@link DENSE_WEIGHT} tokens. */
const DENSE_TOKENS: ReadonlySet<string> = new Set(["[", "{", ",", "-", "?"]);
const DENSE_WEIGHT = 3;
const MERGE_KEY = "<<";
const ODD_SPACES = /[\u00a0\u2007\u200b\u202f\u3000\ufeff]/;
const NULLS = ["", "~", "null", "Null", "NULL"];
const STRING_TAG = "tag:yaml.org,2002:str";

export const TOO_LARGE = `it is larger than ${MAX_FILE_BYTES >> 20} MiB, the limit for the files of a stack`;
const TOO_DEEP = `nested more than ${MAX_DEPTH} levels deep`;
const SECOND_DOCUMENT = "a second YAML document starts here and is ignored; use one document per file";
const NO_YAML = "invalid YAML; quote the value, or check the syntax of the line";
/** The messages for parser errors. The parser's own messages quote the file, which may contain secrets. */
const ADVICE: { readonly [code in ErrorCode]?: string } = {
  TAB_AS_INDENT: "the line is indented with a tab, but YAML allows only spaces",
  BAD_INDENT: "bad indentation; the keys of a mapping and the entries of a list must start in the same column",
  MULTILINE_IMPLICIT_KEY: 'a key has no colon, or a value continues where a key is expected; write "KEY: VALUE"',
  BLOCK_AS_IMPLICIT_KEY: "the line has two colons; quote the value",
  BAD_SCALAR_START: "the value starts with a reserved YAML character; quote it",
  BAD_DQ_ESCAPE: "unknown escape sequence in double quotes; use \\\\ or single quotes",
  MISSING_CHAR: "a colon, a comma, a bracket or a closing quote is missing, in this line or above",
  RESOURCE_EXHAUSTION: TOO_DEEP,
};

/** Where a file is from, and the variables that it can use. */
export type Origin = Omit<Source, "lineStarts">;

/**
 * Parses a file's first document.
 * @param warn is called for content that is ignored
 * @returns undefined when it has no content
 * @throws StackFileError
 */
export function parseYaml(bytes: Uint8Array, origin: Origin, warn: (line: string) => void): Node | undefined {
  return parseDocuments(bytes, origin, warn)[0];
}

/**
 * Parses the documents of a file that are not empty.
 * @param readsFurther whether documents after the first are read. Docker reads only the first, and Compose all.
 * @throws StackFileError
 */
export function parseDocuments(
  bytes: Uint8Array,
  origin: Origin,
  warn: (line: string) => void,
  readsFurther = false,
): readonly Node[] {
  if (bytes.length > MAX_FILE_BYTES) throw new StackFileError(`cannot read ${origin.name}: ${TOO_LARGE}`);
  const decoded = decodeText(bytes);
  if ("badLine" in decoded) {
    throw new StackFileError(
      `${origin.name}:${decoded.badLine}: the line is neither UTF-8 nor UTF-16; save the file as UTF-8`,
    );
  }
  const text = decoded.text.replace(/\r\n?/g, "\n");
  const source: Source = { ...origin, lineStarts: lineStartsOf(text) };
  const composer = new Composer({ schema: "failsafe", uniqueKeys: false, prettyErrors: false });
  // An anchor can be used in later documents too.
  const reader = new Reader(source);
  const nodes: Node[] = [];
  let isFirst = true;
  for (const document of composer.compose(tokensOf(text, source), true, text.length)) {
    const { contents, range } = document;
    const isEmpty = !contents || (isScalar(contents) && contents.source === "");
    const start = scalarAt({ source, offset: range[0] }, undefined);
    if (!isFirst && !isEmpty && !readsFurther) {
      warn(errorAt(start, "", SECOND_DOCUMENT).message);
      break;
    }
    if (isFirst || !isEmpty) checkSyntax(document, text, source);
    if (!isEmpty) nodes.push(reader.read(contents));
    isFirst = false;
  }
  return nodes;
}

/** @throws StackFileError */
function checkSyntax(document: Document, text: string, source: Source): void {
  const [error] = document.errors;
  if (!error) return;
  const offset = error.pos[0];
  // An open quote swallows the bracket after it.
  const unclosed = error.message.endsWith("quote") ? undefined : unclosedBracket(document, text, offset);
  if (unclosed !== undefined) {
    const [opening, closing] = text[unclosed] === "[" ? "[]" : "{}";
    const reason = `the ${opening} in this line is not closed; add ${closing}, or indent the lines that continue it`;
    throw errorAt({ source, offset: unclosed }, "", reason);
  }
  // An entry that is indented too little is taken for a key.
  const code = error.message.startsWith("A block sequence") ? "BAD_INDENT" : error.code;
  throw errorAt({ source, offset }, "", whyBroken(text, offset) ?? ADVICE[code] ?? NO_YAML);
}

/** Splits a text into tokens. @throws StackFileError when there are too many, or values are nested too deep, before that takes long */
function* tokensOf(text: string, source: Source): Generator<CST.Token, void> {
  const parser = new Parser();
  let count = 0;
  for (const lexeme of new Lexer().lex(text)) {
    count += DENSE_TOKENS.has(lexeme) ? DENSE_WEIGHT : 1;
    if (count > MAX_TOKENS) {
      const reason = `the file has more than ${MAX_TOKENS} YAML tokens, about 60,000 lines; move parts of it to other files, and list those under "include:"`;
      throw errorAt({ source, offset: parser.offset }, "", reason);
    }
    yield* parser.next(lexeme);
    if (parser.stack.length > MAX_DEPTH) throw errorAt({ source, offset: parser.offset }, "", TOO_DEEP);
  }
  yield* parser.end();
}

/** Returns the position of the innermost `[` or `{` that is still open at an error. The parser reports it where the indentation ends, lines later. */
function unclosedBracket(document: Document, text: string, offset: number): number | undefined {
  if (!document.errors.some(({ message }) => /^Flow (?:sequence|map) .*must .*end with a/.test(message)))
    return undefined;
  let found: number | undefined;
  visit(document, {
    Collection(_, { flow, range }) {
      const [start = 0, end = 0] = range ?? [];
      const brackets = `${text[start]}${text[end - 1]}`;
      if (flow && start <= offset && /^(?:\[[^\]]|\{[^}])/.test(brackets)) found = start;
    },
  });
  return found;
}

/**
 * Finds no-break spaces and Markdown fences, which get into a file when text is copied from a web page; undefined when the lines up to the error have
 * none.
 */
function whyBroken(text: string, offset: number): string | undefined {
  const end = text.indexOf("\n", offset);
  const lines = text
    .slice(0, end < 0 ? text.length : end)
    .split("\n")
    .slice(-2);
  if (lines.some((line) => /^\s*(?:```|~~~)/.test(line))) return "the line is a Markdown code fence; remove it";
  if (!lines.some((line) => ODD_SPACES.test(line))) return undefined;
  return "this line or the one above has a non-breaking space, as copied from web pages; use a normal space";
}

function lineStartsOf(text: string): number[] {
  const starts = [0];
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) starts.push(at + 1);
  return starts;
}

interface Anchored {
  readonly node: Node;
  readonly characters: number;
}

class Reader {
  readonly #source: Source;
  readonly #anchors = new Map<string, Anchored>();
  /** The keys and indices that lead to the value that is being read. */
  readonly #path: (string | number)[] = [];
  #characters = 0;

  constructor(source: Source) {
    this.#source = source;
  }

  /** Converts a parsed node, and resolves its aliases. @param keyOffset the position of its key, at which errors of a whole mapping or list are reported */
  read(node: YamlNode, keyOffset = node.range?.[0] ?? 0): Node {
    const offset = node.range?.[0] ?? keyOffset;
    if (isAlias(node)) {
      const found = this.#anchors.get(node.source);
      if (!found) throw this.#error(offset, `anchor &${node.source} is not defined above`);
      this.#count(found.characters, offset);
      return found.node;
    }
    const before = this.#characters;
    const read = this.#readOwn(node, keyOffset, offset);
    const anchor = "anchor" in node ? node.anchor : undefined;
    if (anchor) this.#anchors.set(anchor, { node: read, characters: this.#characters - before });
    return read;
  }

  #readOwn(node: YamlNode, keyOffset: number, offset: number): Node {
    const source = this.#source;
    const directive = node.tag === "!reset" ? "reset" : node.tag === "!override" ? "override" : undefined;
    const marked: Pick<Node, "directive"> = directive === undefined ? {} : { directive };
    if (isScalar(node)) {
      const raw = String(node.source ?? node.value ?? "");
      this.#count(raw.length + 1, offset);
      const isPlain = (node.type === "PLAIN" || node.type === undefined) && node.tag !== STRING_TAG;
      return {
        kind: "scalar",
        source,
        offset,
        raw: isPlain && NULLS.includes(raw) ? undefined : raw,
        isPlain,
        ...marked,
      };
    }
    this.#count(1, offset);
    if (isSeq(node)) {
      const items = node.items.map((item, at) => {
        this.#path.push(at);
        const read = this.read(item as YamlNode);
        this.#path.pop();
        return read;
      });
      return { kind: "list", source, offset: keyOffset, items, ...marked };
    }
    if (!isMap(node)) throw this.#error(offset, "must be a string, a list or a mapping");
    return { kind: "mapping", source, offset: keyOffset, entries: this.#readEntries(node), ...marked };
  }

  #readEntries(map: YAMLMap): ReadonlyMap<string, Node> {
    const entries = new Map<string, Node>();
    const merged: Mapping[] = [];
    for (const { key: keyNode, value } of map.items as Pair<YamlNode, YamlNode | null>[]) {
      const offset = keyNode?.range?.[0] ?? map.range?.[0] ?? 0;
      const key = this.#readKey(keyNode, offset);
      this.#path.push(key);
      const node: Node = value
        ? this.read(value, offset)
        : { kind: "scalar", source: this.#source, offset, raw: undefined, isPlain: true };
      const isMerge = key === MERGE_KEY && isScalar(keyNode) && keyNode.type === "PLAIN";
      if (isMerge) merged.push(...this.#toMerge(node));
      else if (entries.has(key)) throw this.#error(offset, "duplicate key; remove one");
      else entries.set(key, node);
      this.#path.pop();
    }
    for (const { entries: others } of merged) {
      for (const [key, node] of others) if (!entries.has(key)) entries.set(key, node);
    }
    return entries;
  }

  #readKey(node: YamlNode, offset: number): string {
    const alias = isAlias(node) ? this.read(node) : undefined;
    const key = isScalar(node) ? String(node.source ?? "") : alias?.kind === "scalar" ? alias.raw : undefined;
    if (key === undefined) throw this.#error(offset, 'a key must be a string; write "KEY: VALUE"');
    this.#count(key.length + 1, offset);
    return key;
  }

  #toMerge(node: Node): readonly Mapping[] {
    const nodes = node.kind === "list" ? node.items : [node];
    return nodes.map((one) => {
      if (one.kind !== "mapping")
        throw errorAt(one, this.#pathText(), 'only mappings can be merged; write "<<: *ANCHOR"');
      return one;
    });
  }

  #count(characters: number, offset: number): void {
    this.#characters += characters;
    if (this.#characters > MAX_CHARACTERS) {
      throw this.#error(
        offset,
        `the file is too large; with its YAML aliases (*NAME) expanded, it has more than ${MAX_CHARACTERS} characters; use fewer or smaller aliases`,
      );
    }
  }

  #pathText(): string {
    return this.#path
      .map((key) => (typeof key === "number" ? `[${key}]` : `.${key}`))
      .join("")
      .slice(1);
  }

  #error(offset: number, reason: string): StackFileError {
    return errorAt({ source: this.#source, offset }, this.#pathText(), reason);
  }
}
