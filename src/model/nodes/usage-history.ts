/** How often nodes sample what their hosts and tasks use, and for how long they keep it. */
export const SAMPLE_INTERVAL_MS = 10_000;
export const HISTORY_MS = 3_600_000;
export const HISTORY_SAMPLES = HISTORY_MS / SAMPLE_INTERVAL_MS;

/** Less throttling than this is not worth a remark: a short burst, such as a health check, causes it. */
export const NOTABLE_THROTTLED_PERCENT = 10;

/** Returns how full the fullest file system is; undefined without any. */
export function fullestPercent(
  disks: readonly { readonly usedBytes: number; readonly totalBytes: number }[],
): number | undefined {
  const percents = disks.flatMap(({ usedBytes, totalBytes }) => (totalBytes > 0 ? (100 * usedBytes) / totalBytes : []));
  return percents.length > 0 ? percents.reduce((a, b) => Math.max(a, b)) : undefined;
}

/** The least top of a graph without a limit, so that the noise of an idle task, in percent of a CPU, does not fill it. */
const MIN_GRAPH_TOP = 10;

/** Returns the value at the top of a small graph: the limit, or the peak if that is higher or there is none. */
export function graphTop({
  limit,
  history,
}: {
  readonly limit: number | null;
  readonly history: readonly (number | null)[];
}): number {
  return Math.max(limit ?? MIN_GRAPH_TOP, ...history.map(Number));
}
