import test, { type ExecutionContext } from "ava";

/** Declares a serial test that may take minutes, such as one that waits for a container engine. */
export function slowTest(title: string, body: (t: ExecutionContext) => Promise<void> | void): void {
  test.serial(title, async (t) => {
    t.timeout(300_000);
    await body(t);
  });
}
