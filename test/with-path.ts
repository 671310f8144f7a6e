/** Runs synchronous work with another PATH. */
export function withPath(path: string, work: () => void): void {
  const before = process.env.PATH;
  process.env.PATH = path;
  try {
    work();
  } finally {
    process.env.PATH = before;
  }
}
