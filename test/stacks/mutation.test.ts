/** Puts odd values into valid files: each must then load, or be refused with a readable one-line error. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import * as fc from "fast-check";
import { parse, stringify } from "yaml";
import { loadStack } from "../../src/stacks/compose/load.js";
import { StackFileError } from "../../src/stacks/compose/node.js";
import { PROJECT } from "../sources.js";
import "../seed.js";

const FOLDER = join(PROJECT, "test/stacks/files/docker");
const FILES = readdirSync(FOLDER)
  .filter((name) => name.endsWith(".yml"))
  .map((name) => parse(readFileSync(join(FOLDER, name), "utf8"), { merge: true }) as object);

const ODD: readonly unknown[] = [
  null,
  "",
  "x",
  0,
  -1,
  1.5,
  true,
  "a:b:c:d",
  "=",
  "$",
  "${",
  "/",
  ".",
  "~",
  "0x10",
  "__proto__",
  "constructor",
  [],
  {},
  [null],
  [[]],
  [{}],
  { a: null },
  { a: { b: 1 } },
  ["a", "a"],
  { constructor: {} },
  { toString: null },
];

/** Returns every place in a value, as the object or list that holds it and the key there. */
function placesIn(value: unknown): [holder: Record<string, unknown>, key: string][] {
  if (value === null || typeof value !== "object") return [];
  const holder = value as Record<string, unknown>;
  return Object.keys(holder).flatMap((key) => [[holder, key], ...placesIn(holder[key])] as [typeof holder, string][]);
}

test("a file with an odd value loads, or is refused in one line", async (t) => {
  const changes = fc.array(fc.tuple(fc.nat(), fc.nat(ODD.length - 1)), { minLength: 1, maxLength: 3 });
  const property = fc.property(fc.nat(FILES.length - 1), changes, (at, wanted) => {
    const file = structuredClone(FILES[at]!);
    for (const [place, odd] of wanted) {
      const places = placesIn(file);
      const [holder, key] = places[place % places.length]!;
      holder[key] = structuredClone(ODD[odd]);
    }
    const text = stringify(file, { aliasDuplicateObjects: false });
    try {
      const readFile = (path: string) => (path.endsWith("odd.yaml") ? Buffer.from(text) : readFileSync(path));
      loadStack({ name: "shop", files: ["odd.yaml"], env: { HOME: "/root" }, directory: FOLDER, readFile });
    } catch (error) {
      if (!(error instanceof StackFileError)) throw error;
      if (/\n|undefined|NaN|\[object/.test(error.message)) throw new Error(`not for people: ${error.message}`);
    }
  });
  await t.notThrowsAsync(fc.assert(property, { numRuns: 500 }));
});
