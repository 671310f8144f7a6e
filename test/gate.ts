/** Returns a promise, and the function that resolves it. */
export function gate(): [Promise<void>, () => void] {
  let open: () => void = () => {};
  const promise = new Promise<void>((resolve) => {
    open = resolve;
  });
  return [promise, open];
}
