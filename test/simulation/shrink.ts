/** Shrinks a failing plan by removing the actions that the failure does not need (Zeller's delta debugging). */

/** A plan whose list of actions can be shrunk. */
interface Story<A> {
  readonly actions: readonly A[];
}

export interface Shrunk<P> {
  readonly plan: P;
  readonly runs: number;
}

/**
 * @param fails runs a plan and returns whether it fails in the same way
 * @param maxRuns the number of runs after which the shortest plan so far is returned
 */
export async function shrink<A extends { readonly kind: string }, P extends Story<A>>(
  plan: P,
  fails: (plan: P) => Promise<boolean>,
  maxRuns: number,
): Promise<Shrunk<P>> {
  let runs = 0;
  let actions: readonly A[] = plan.actions;
  const attempt = async (rest: readonly A[]): Promise<boolean> => {
    runs++;
    if (!(await fails({ ...plan, actions: rest }))) return false;
    actions = rest;
    return true;
  };
  // Client requests are often irrelevant to the failure, so try without them first.
  await attempt(actions.filter((action) => action.kind !== "client"));
  let size = Math.ceil(actions.length / 2);
  while (size >= 1 && runs < maxRuns) {
    let removed = false;
    // Start from the end, because late actions are the likeliest to be irrelevant.
    for (let start = actions.length - size; runs < maxRuns && actions.length > 0; start -= size) {
      const from = Math.max(0, start);
      if (await attempt([...actions.slice(0, from), ...actions.slice(from + size)])) removed = true;
      if (from === 0) break;
    }
    if (size === 1 && !removed) break;
    size = removed ? Math.min(size, Math.ceil(actions.length / 2)) : Math.floor(size / 2);
  }
  return { plan: { ...plan, actions }, runs };
}
