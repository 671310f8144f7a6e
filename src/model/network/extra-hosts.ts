/** Reads the lines that a service adds to the hosts files of its tasks: `ADDRESS NAME…`. */

/** In place of an address, this word stands for the task's node. */
export const HOST_GATEWAY = "host-gateway";

function wordsOf(line: string): readonly string[] {
  return line.trim().split(/\s+/);
}

export function namesGateway(line: string): boolean {
  return wordsOf(line)[0] === HOST_GATEWAY;
}

/** Returns the line with the node's address in place of {@link HOST_GATEWAY}. */
export function withGateway(line: string, nodeAddress: string): string {
  return namesGateway(line) ? [nodeAddress, ...wordsOf(line).slice(1)].join(" ") : line;
}

/** Converts lines to the `NAME:ADDRESS` of a Docker Engine, which knows {@link HOST_GATEWAY} itself. */
export function engineHosts(lines: readonly string[]): readonly string[] {
  return hostAddresses(lines).map(({ name, address }) => `${name}:${address}`);
}

/** Returns each name in some lines with its address, which may be {@link HOST_GATEWAY}. */
export function hostAddresses(
  lines: readonly string[],
): readonly { readonly name: string; readonly address: string }[] {
  return lines.flatMap((line) => {
    const [address, ...names] = wordsOf(line.replace(/#.*/, ""));
    return names.map((name) => ({ name, address: address! }));
  });
}
