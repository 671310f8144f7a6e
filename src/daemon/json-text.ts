/** Adds to the text of a JSON file without rewriting it, which would change its layout and round its large numbers. */

const TOKEN = /"(?:[^"\\]|\\.)*"|[{}[\]]/g;

export function indentOf(text: string): string {
  return /^[ \t]+(?=")/m.exec(text)?.[0] ?? "  ";
}

/**
 * Appends a member to an object.
 * @param text a valid JSON object
 * @param parent the key of the object at the top level that gets the member; by default the top level itself
 */
export function withMember(text: string, key: string, value: unknown, parent?: string): string {
  const end = parent === undefined ? text.lastIndexOf("}") : endOf(text, parent);
  const indent = indentOf(text);
  const newline = (text.includes("\r\n") ? "\r\n" : "\n") + (parent === undefined ? "" : indent);
  const member = `\n${JSON.stringify(key)}: ${JSON.stringify(value, undefined, indent)}`;
  const head = text.slice(0, end).trimEnd();
  const comma = head.endsWith("{") ? "" : ",";
  return head + comma + member.replaceAll("\n", newline + indent) + newline + text.slice(end);
}

/** Appends a text to the list at a key of the top level, on a line of its own if the last item has one. @param text a valid JSON object */
export function withItem(text: string, key: string, item: string): string {
  const head = text.slice(0, endOf(text, key)).trimEnd();
  const lineStart = /(\r?\n[ \t]*)"(?:[^"\\]|\\.)*"$/.exec(head)?.[1];
  const separator = head.endsWith("[") ? "" : `,${lineStart ?? " "}`;
  return head + separator + JSON.stringify(item) + text.slice(head.length);
}

/** Finds the closing bracket of the object or list at a key of the top level. Of duplicate keys the last one counts. */
function endOf(text: string, parent: string): number {
  let end = -1;
  let depth = 0;
  let key: unknown;
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (token === "{" || token === "[") depth++;
    else if (token === "}" || token === "]") {
      if (--depth === 1 && key === parent) end = index;
    } else if (depth === 1) key = JSON.parse(token);
  }
  return end;
}
