/** Tests JSON with 64-bit integers. */
import test from "ava";
import * as fc from "fast-check";
import { jsonText, parseJson } from "../../src/engine-api/json.js";
import { forAll } from "../for-all.js";

const READ: readonly (readonly [string, unknown])[] = [
  ["9007199254740991", 9_007_199_254_740_991],
  ["9007199254740993", 9_007_199_254_740_993n],
  ['{"a":[-9223372036854775808,18446744073709551615]}', { a: [-(2n ** 63n), 2n ** 64n - 1n] }],
  [
    '["9007199254740993","\\\\",9007199254740993,"\\"9007199254740993"]',
    ["9007199254740993", "\\", 2n ** 53n + 1n, '"9007199254740993'],
  ],
  ["[0.12345678901234566,1e+21]", [0.12345678901234566, 1e21]],
];

for (const [text, value] of READ) {
  test(`${text} is read and written exactly`, (t) => {
    t.deepEqual(parseJson(text), value);
    t.is(jsonText(value), text);
  });
}

test("any value comes back as it was written", async (t) => {
  const wide = fc.bigInt({ min: 2n ** 53n, max: 2n ** 64n - 1n });
  const value = fc.array(fc.oneof(wide, fc.string(), fc.integer(), fc.dictionary(fc.string(), wide)));
  await forAll(t, [value], { seed: 27 }, (one) => jsonText(parseJson(jsonText(one))) === jsonText(one));
});

test("deep nesting is refused, but brackets in a string are none", (t) => {
  const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);
  t.notThrows(() => parseJson(nested(200)));
  t.throws(() => parseJson(nested(201)), { message: "it is nested more than 200 levels deep" });
  t.is(parseJson(`"${nested(500)}"`), nested(500));
  t.throws(() => parseJson("{9007199254740993:1}"), { instanceOf: SyntaxError });
});
