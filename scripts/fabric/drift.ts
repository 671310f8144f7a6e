/** @param text the output of "tsctl net inspect" @returns whether it reports drift on any node */
export function showsDrift(text: string): boolean {
  return / [1-9]\d* drifted$/m.test(text);
}

/** @param text the output of "tsctl net inspect" @returns whether all nodes have answered, and none reports drift */
export function showsNoDrift(text: string): boolean {
  return /^no drift$/m.test(text);
}
