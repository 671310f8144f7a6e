/** Looks a name up without pause, with the resolvers of glibc, BusyBox and BIND, and counts the results. */

/** Each command succeeds only with an address. dig sends its query once. */
const RESOLVERS = {
  glibc: 'getent ahostsv4 "$name" | grep -q "^$address "',
  busybox: 'busybox nslookup -type=a "$name" | grep -qx "Address: $address"',
  udp: 'dig +short +tries=1 +notcp "$name" | grep -qx "$address"',
  tcp: 'dig +short +tries=1 +tcp "$name" | grep -qx "$address"',
};

/** A script for bash in a task's namespaces, with the arguments NAME ADDRESS FILE. It ends when the file exists, and prints a line for each look-up. */
export const LOOK_UPS: string = [
  "name=$1 address=$2 stop=$3",
  "now() { ms=$(($(date +%s%N) / 1000000)); }",
  ...Object.entries(RESOLVERS).map(
    ([resolver, command]) =>
      `until [ -e "$stop" ]; do now; begun=$ms; ${command}; status=$?; now; echo ${resolver} $status $((ms - begun)); sleep 0.05; done &`,
  ),
  "wait",
].join("\n");

export interface LookUpCounts {
  readonly total: number;
  /** The lines of the look-ups that have failed. */
  readonly failed: readonly string[];
  /** Those of glibc, which asks again. In a crash the others lose a query that the daemon has read but not answered yet. */
  readonly failedDespiteRetry: readonly string[];
  readonly longestMs: number;
  /** The number of look-ups that the slowest of the resolvers has finished. */
  readonly rounds: number;
}

export function countLookUps(output: string): LookUpCounts {
  const lines = output.split("\n").slice(0, -1);
  const byResolver = Object.keys(RESOLVERS).map((resolver) => lines.filter((line) => line.startsWith(resolver)).length);
  const failed = lines.filter((line) => line.split(" ")[1] !== "0");
  return {
    total: lines.length,
    failed,
    failedDespiteRetry: failed.filter((line) => line.startsWith("glibc")),
    longestMs: Math.max(...lines.map((line) => Number(line.split(" ")[2]))),
    rounds: Math.min(...byResolver),
  };
}
