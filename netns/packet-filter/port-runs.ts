/** Finds consecutive numbers in lists of ports. */

export type PortRun = readonly [first: number, last: number];

/** Every resync asks again for the same lists, which may have tens of thousands of ports. */
const known = new WeakMap<readonly number[], readonly PortRun[]>();

/** Returns the runs in ascending order. The list must not be changed afterwards. */
export function portRuns(ports: readonly number[]): readonly PortRun[] {
  const before = known.get(ports);
  if (before) return before;
  const runs: [number, number][] = [];
  for (const port of ports.toSorted((a, b) => a - b)) {
    const run = runs.at(-1);
    if (run && port <= run[1] + 1) run[1] = port;
    else runs.push([port, port]);
  }
  if (ports.length > 1) known.set(ports, runs);
  return runs;
}
