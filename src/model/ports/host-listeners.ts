/** Finds ports that programs of a host listen at and that the cluster publishes as well: there the cluster answers in the program's place. */

export interface ProtocolPort {
  /** The protocol: "tcp", "udp" or "sctp". */
  readonly protocol: string;
  readonly port: number;
}

/** The most ports that a node reports, which keeps the label in its replicated node object below 3 KB. Conflicts on further ports go unreported. */
const MAX_PORTS = 256;

/** Formats listeners for a node's label: "tcp/22,udp/53". */
export function formatListeners(ports: Readonly<Record<"tcp" | "udp", Iterable<number>>>): string {
  const all = (["tcp", "udp"] as const).flatMap((protocol) =>
    [...ports[protocol]].sort((a, b) => a - b).map((port) => `${protocol}/${port}`),
  );
  return all.slice(0, MAX_PORTS).join(",");
}

/** Finds the published ports that programs of hosts listen at. @returns for each such port the names of the hosts */
export function shadowedPorts<Port extends ProtocolPort>(
  published: readonly Port[],
  hosts: readonly { readonly name: string; readonly listeners: string | undefined }[],
): ReadonlyMap<Port, readonly string[]> {
  const listening = hosts.map(({ name, listeners = "" }) => ({ name, ports: new Set(listeners.split(",")) }));
  const taken = new Map<Port, readonly string[]>();
  for (const port of published) {
    const key = `${port.protocol}/${port.port}`;
    const names = listening.filter(({ ports }) => ports.has(key)).map(({ name }) => name);
    if (names.length > 0) taken.set(port, names);
  }
  return taken;
}

/** Describes in one line which program's port the service has taken over. */
export function describeShadowedPort({ protocol, port }: ProtocolPort, hosts: readonly string[]): string {
  const [first, second, ...others] = hosts;
  const more = others.length > 0 ? ` and ${others.length} more` : "";
  const where = `${[first, second].filter(Boolean).join(second && !more ? " and " : ", ")}${more}`;
  return `port ${port}/${protocol} now goes to the service instead of the program listening on ${where}`;
}
