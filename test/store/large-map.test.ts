import test from "ava";
import * as fc from "fast-check";
import { LargeMap, LargeSet } from "../../src/store/large-map.js";
import { forAll } from "../for-all.js";

const MANY = 20_000;

test("a large map has what a map has, before and after it is divided", (t) => {
  const map = new LargeMap<string | number, number>();
  const expected = new Map<string | number, number>();
  const keys = Array.from({ length: MANY }, (_, at) => (at % 2 === 0 ? at : `task-${at}`));
  const compare = () => {
    t.is(map.size, expected.size);
    t.true(keys.every((key) => map.get(key) === expected.get(key) && map.has(key) === expected.has(key)));
    t.is(new Set(map.keys()).size, expected.size);
    const values = [...map.values()];
    t.is(new Set(values).size, expected.size);
    t.true(map.toArray().every((value, at) => value === values[at]));
  };
  for (const [at, key] of keys.entries()) {
    map.set(key, at);
    expected.set(key, at);
    if (at === 1000 || at === MANY - 1) compare();
  }
  for (const [at, key] of keys.entries()) {
    if (at % 3 === 0) continue;
    t.is(map.delete(key), expected.delete(key));
    t.false(map.delete(key));
  }
  compare();
});

test("a small map keeps the order in which its entries came", async (t) => {
  await forAll(t, [fc.array(fc.tuple(fc.string(), fc.integer()))], (entries) => {
    const map = new LargeMap<string, number>();
    for (const [key, value] of entries) map.set(key, value);
    t.deepEqual([...map.keys()], [...new Map(entries).keys()]);
    t.deepEqual(map.toArray(), [...new Map(entries).values()]);
  });
});

test("a large set has each key once, whatever its size", (t) => {
  const set = new LargeSet<string>(["", "a"]);
  for (let round = 0; round < 2; round++) for (let at = 0; at < MANY; at++) set.add(`task-${at}`);
  t.is(set.size, MANY + 2);
  t.true(set.has("") && set.has("task-19999") && !set.has("task-20000"));
  t.is(new Set(set.toArray()).size, MANY + 2);
  for (const key of set.toArray()) t.true(set.delete(key));
  t.is(set.size, 0);
});
