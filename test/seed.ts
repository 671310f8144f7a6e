/** Gives fast-check the seed of the run. `npm test` uses one seed, so that its result depends on the code alone; every other run takes a new one. */
import * as fc from "fast-check";
import { SEED } from "./chance.js";

fc.configureGlobal({ seed: SEED });
