/** Property tests: a failure reports the smallest counterexample that fast-check finds. */
import type { ExecutionContext } from "ava";
import * as fc from "fast-check";
import "./seed.js";

type Values = [unknown, ...unknown[]];
type Arbitraries<Ts extends Values> = { [K in keyof Ts]: fc.Arbitrary<Ts[K]> };
/** A property is violated when it throws or returns false. */
type Property<Ts extends Values> = (...values: Ts) => unknown;

/** Asserts a property on random values, one from each arbitrary. Parameters such as `numRuns` may precede it. */
export function forAll<Ts extends Values>(
  t: ExecutionContext,
  arbitraries: Arbitraries<Ts>,
  property: Property<Ts>,
): Promise<void>;
export function forAll<Ts extends Values>(
  t: ExecutionContext,
  arbitraries: Arbitraries<Ts>,
  parameters: fc.Parameters<NoInfer<Ts>>,
  property: Property<Ts>,
): Promise<void>;
export async function forAll<Ts extends Values>(
  t: ExecutionContext,
  arbitraries: Arbitraries<Ts>,
  ...check: [Property<Ts>] | [fc.Parameters<Ts>, Property<Ts>]
): Promise<void> {
  const [parameters, property] = check.length === 1 ? [{}, check[0]] : check;
  // fast-check passes a context after the values, which a property with a default or a rest parameter must not get.
  const holds = fc.property<Ts>(
    ...arbitraries,
    (...all) => property(...(all.slice(0, arbitraries.length) as Ts)) as boolean,
  );
  await t.notThrowsAsync(fc.assert(holds, parameters));
}
