/** The limits of `tsctl net capture`, which the task's node enforces. */
export const CAPTURE_LIMITS = {
  defaultMs: 5 * 60_000,
  maxMs: 60 * 60_000,
  defaultBytes: 100 * 2 ** 20,
  minBytes: 1024,
  maxBytes: 2 * 2 ** 30,
  /** These two keep the kernel's filter within the reach of its jumps. The node adds published ports to the first. */
  ports: 32,
  peers: 200,
} as const;
