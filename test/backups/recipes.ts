/** Reads the manual's recipes for dumps, so that tests run what users copy. */
import { sourceText } from "../sources.js";

/** Returns the labels in a page's example of a dump. */
export function dumpRecipe(page: string): Readonly<Record<string, string>> {
  const labels = sourceText(page).matchAll(/^ {8}(tswarm\.backup\.(?:dump|load)\S*): (?:>-)?(.*(?:\n {10}.*)*)/gm);
  const plain = (text: string) => text.replace(/\n +/g, " ").replace(/^"(.*)"$/, "$1");
  return Object.fromEntries([...labels].map(([, key, text]) => [key!, plain(text!).trim()]));
}
