/**
 * Translates stack traces to TypeScript files and lines when they are printed. Node's --enable-source-maps would load the maps at every start and keep
 * them in memory.
 */
import { readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { join } from "node:path";

/** Matches a position in a bundle, such as "build/bundles/manager.cjs:12:345". */
const POSITION = /(?:(?<=[ (])\/[^\s(]*)?build\/bundles\/([\w-]+\.cjs):(\d+):(\d+)/g;
/** Reading a map takes a few tenths of a second, so one that is in use stays in memory for this long. */
const KEEP_MS = 60_000;
const maps = new Map<string, SourceMap>();

/** Returns the error's message and stack trace, or the text of any other value that was thrown. */
export function stackOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return (error.stack ?? error.message).replace(POSITION, (position, bundle: string, line: string, column: string) => {
    const entry = mapOf(bundle)?.findEntry(Number(line) - 1, Number(column) - 1);
    if (!entry || !("originalSource" in entry)) return position;
    return `${join("build/bundles", entry.originalSource)}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
  });
}

function mapOf(bundle: string): SourceMap | undefined {
  if (!maps.has(bundle)) {
    try {
      // In a bundle, this is the directory of all bundles.
      maps.set(bundle, new SourceMap(JSON.parse(readFileSync(join(import.meta.dirname, `${bundle}.map`), "utf8"))));
    } catch {
      // The error that is being printed matters more: it keeps its positions in the bundle.
      return undefined;
    }
    setTimeout(() => maps.delete(bundle), KEEP_MS).unref();
  }
  return maps.get(bundle);
}
