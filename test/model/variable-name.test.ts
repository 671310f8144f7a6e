import test from "ava";
import { viewerVariable } from "../../src/model/secrets/viewer-forms.js";

const ENTRIES: readonly (readonly [entry: string, shown: string])[] = [
  ["KEY=a=b: c", "KEY=(hidden)"],
  ["KEY", "KEY"],
  ["Logging:Level=debug", "Logging:Level=(hidden)"],
  ["KEY:value", "KEY=(hidden)"],
  ["KEY value", "KEY=(hidden)"],
  ["KEY: dmFsdWU=", "KEY=(hidden)"],
];

for (const [entry, shown] of ENTRIES)
  test(`the entry "${entry}" is shown as ${shown}`, (t) => t.is(viewerVariable(entry), shown));
