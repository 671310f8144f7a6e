/**
 * Derives the names of namespaces: `tsw-<first 8 characters of the node's id>-<kind>-<id>`.
 *
 * From the names, a starting node finds everything that its earlier runs created, and nothing of another node on the same host.
 */

const PREFIX = "tsw-";
/** Length of the node id's prefix in a name: enough to tell apart the nodes on one host, and short enough to read in `ip netns`. */
const NODE_CHARACTERS = 8;
/** The longest name: names are file names, and ip(8) accepts up to 255 bytes. */
const NAME_MAX = 255;

export interface NamespaceName {
  /** The first 8 characters of the node's id. */
  readonly node: string;
  /** What the namespace is for, such as `net` or `sbx`; letters and digits only. */
  readonly kind: string;
  readonly id: string;
}

/**
 * The prefix of the names of all namespaces of a node.
 * @throws RangeError for an id that cannot be part of a name
 */
export function namespacePrefix(nodeId: string): string {
  const node = nodeId.slice(0, NODE_CHARACTERS);
  if (!/^[A-Za-z0-9]{8}$/.test(node)) {
    throw new RangeError(`node id "${nodeId}" must begin with ${NODE_CHARACTERS} letters or digits`);
  }
  return `${PREFIX}${node}-`;
}

/**
 * Builds the name of a namespace.
 * @throws RangeError for a kind or an id that cannot be part of a name
 */
export function namespaceName(nodeId: string, kind: string, id: string): string {
  if (!/^[A-Za-z0-9]+$/.test(kind))
    throw new RangeError(`invalid namespace kind "${kind}": must consist of letters and digits`);
  if (!/^[A-Za-z0-9_.-]+$/.test(id)) {
    throw new RangeError(`invalid namespace id "${id}": must consist of letters, digits, "_", "." and "-"`);
  }
  const name = `${namespacePrefix(nodeId)}${kind}-${id}`;
  if (name.length > NAME_MAX) throw new RangeError(`namespace name "${name}" is longer than ${NAME_MAX} characters`);
  return name;
}

/**
 * Splits the name of a namespace into its parts.
 * @returns undefined for a name that {@link namespaceName} does not produce
 */
export function parseNamespaceName(name: string): NamespaceName | undefined {
  const match = /^tsw-([A-Za-z0-9]{8})-([A-Za-z0-9]+)-([A-Za-z0-9_.-]+)$/.exec(name);
  return match && name.length <= NAME_MAX ? { node: match[1]!, kind: match[2]!, id: match[3]! } : undefined;
}

/**
 * Finds the orphaned namespaces of a node.
 * @returns the names in `found` that belong to this node and are not wanted, in the order of `found`
 */
export function orphanedNamespaces(nodeId: string, found: Iterable<string>, wanted: ReadonlySet<string>): string[] {
  const prefix = namespacePrefix(nodeId);
  return [...found].filter(
    (name) => name.startsWith(prefix) && parseNamespaceName(name) !== undefined && !wanted.has(name),
  );
}
