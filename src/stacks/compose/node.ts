/** The syntax tree of a YAML file after anchors and merge keys are resolved. Each node has its source position, for error messages. */
import { ClientError } from "../../operations/failure.js";
import type { Variables } from "./variables.js";

/** A file, or another text, that values come from. */
export interface Source {
  /** The name as the user wrote it, for messages. */
  readonly name: string;
  /** The folder where the relative paths in it begin. */
  readonly directory: string;
  /** The variables for its `${NAME}`. */
  readonly variables: Variables;
  /** The positions at which its lines begin. */
  readonly lineStarts: readonly number[];
}

interface Positioned {
  readonly source: Source;
  /** The position of the first character. */
  readonly offset: number;
  /** `reset` removes what earlier files have here, `override` replaces it instead of adding to it. */
  readonly directive?: "reset" | "override";
}

export interface Scalar extends Positioned {
  readonly kind: "scalar";
  /** The text before variables are filled in; undefined for null. */
  readonly raw: string | undefined;
  /** Whether the scalar is unquoted, so that it may be meant as a number or a boolean. */
  readonly isPlain: boolean;
}

export interface List extends Positioned {
  readonly kind: "list";
  readonly items: readonly Node[];
  /** Set on the mounts of a service that several files have: see `inMountOrder`. */
  readonly isSorted?: boolean;
}

export interface Mapping extends Positioned {
  readonly kind: "mapping";
  readonly entries: ReadonlyMap<string, Node>;
}

export type Node = Scalar | List | Mapping;

/** Returns the value of a key; undefined if the node is no mapping. */
export function entryOf(node: Node | undefined, key: string): Node | undefined {
  return node?.kind === "mapping" ? node.entries.get(key) : undefined;
}

/** Returns a text that stands for something written at a position. */
export function scalarAt({ source, offset }: Positioned, raw: string | undefined): Scalar {
  return { kind: "scalar", source, offset, raw, isPlain: false };
}

/** An error in a file: one line that names the file, the line, the key, the cause and what to write. */
export class StackFileError extends ClientError {
  override readonly name = "StackFileError";
  /** The values that would be valid, where there are only a few. */
  choices?: readonly string[];
}

/** Returns an error at a source position. @param path the key such as `services.web.ports[0]`; empty for an error in the file as such */
export function errorAt(node: Positioned, path: string, reason: string): StackFileError {
  const key = path === "" ? "" : `${path}: `;
  return new StackFileError(`${positionOf(node)}: ${key}${reason}`);
}

/** Returns "compose.yaml:12". */
export function positionOf({ source, offset }: Positioned): string {
  return `${source.name}:${lineOf(source, offset)}`;
}

/** Returns the number of the line at a position, counted from 1. */
function lineOf({ lineStarts }: Source, offset: number): number {
  let low = 0;
  let high = lineStarts.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (lineStarts[middle]! <= offset) low = middle + 1;
    else high = middle;
  }
  return Math.max(low, 1);
}
