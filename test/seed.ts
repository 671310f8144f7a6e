/** Seeds the tests that draw random values. `npm test` uses one seed, so that its result depends on the code alone; every other run takes a new one. */
import fc from "fast-check";

export const SEED: number = Number(process.env.TEST_SEED ?? Math.floor(Math.random() * 2 ** 31));

fc.configureGlobal({ seed: SEED });
