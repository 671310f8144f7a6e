import test from "ava";
import { humanDuration } from "../../src/api/time.js";
import { canonicalJson } from "../../src/cli/render/protobuf-json.js";
import { renderSections } from "../../src/cli/render/sections.js";
import { type Column, cutTo, displayWidth, renderTable, visible } from "../../src/cli/render/table.js";
import { timeAgo } from "../../src/cli/render/time-ago.js";

const columns = [
  { title: "NAME", value: (row: { name: string; count: number }) => row.name },
  { title: "COUNT", value: (row: { name: string; count: number }) => String(row.count), align: "right" as const },
  { title: "", value: () => "" },
];

test("a table aligns its columns and ends no line with blanks", (t) => {
  t.is(
    renderTable(columns, [
      { name: "web", count: 3 },
      { name: "a-longer-name", count: 1000 },
    ]),
    ["NAME            COUNT", "web                 3", "a-longer-name    1000", ""].join("\n"),
  );
});

test("an empty table is its header", (t) => {
  t.is(renderTable(columns, []), "NAME   COUNT\n");
});

test("wide and combining characters are counted in cells", (t) => {
  t.is(displayWidth("日本"), 4);
  t.is(displayWidth("e\u0301"), 1);
  t.is(displayWidth("🚀"), 2);
  const lines = renderTable(columns, [
    { name: "日本", count: 1 },
    { name: "abcd", count: 2 },
  ]).split("\n");
  t.is(displayWidth(lines[1]!), displayWidth(lines[2]!));
});

test("control characters are shown, not sent to the terminal", (t) => {
  t.is(visible("a\n\tb\x1b[2Jc\x7f"), "a b\\x1b[2Jc\\x7f");
  t.false(renderTable(columns, [{ name: "x\x1b[31m", count: 1 }]).includes("\x1b"));
});

test("a line is cut to the width of the screen", (t) => {
  t.is(cutTo("abcdef", 6), "abcdef");
  t.is(cutTo("abcdef", 4), "abc…");
  t.is(displayWidth(cutTo("日本日本", 4)), 3);
});

test("on a narrow screen, columns that can shorten their values shrink", (t) => {
  const wide = { title: "RUNS", value: () => "x".repeat(40), narrow: (_: unknown, cells: number) => "x".repeat(cells) };
  const widthAt = (screen?: number) =>
    renderTable([wide, ...columns], [{ name: "web", count: 3 }], { columns: screen }).split("\n")[1]!.length;
  t.is(widthAt(), 55);
  t.is(widthAt(60), 55);
  t.is(widthAt(50), 50, "the last column is empty, and is left out");
  t.is(widthAt(29), 29);
  t.is(widthAt(10), 16, "it keeps a few cells");
});

/** Renders one row, whose values are given with the rest of their columns by title. */
function oneRow(cells: Readonly<Record<string, readonly [string, Partial<Column<0>>?]>>, screen?: number): string {
  const all = Object.entries(cells).map(([title, [value, rest]]) => ({ title, value: () => value, ...rest }));
  return renderTable<0>(all, [0], { columns: screen });
}

test("a table that is too wide loses its empty columns, and then whole columns by priority", (t) => {
  const row = {
    ID: ["0123456789ab", { priority: "low" }],
    NAME: ["shop_notification-worker"],
    PORTS: [""],
    MODE: ["replicated-job", { priority: "high" }],
  } as const;
  t.regex(oneRow(row), /^ID +NAME +PORTS +MODE\n/, "a pipe gets every column");
  t.is(oneRow(row, 64), oneRow(row), "and so does a screen with room for them");
  t.is(oneRow(row, 0), oneRow(row), "or of unknown width");
  const lineAt = (screen: number) => oneRow(row, screen).split("\n")[1];
  t.is(lineAt(56), "0123456789ab   shop_notification-worker   replicated-job");
  t.is(lineAt(54), "0123456789ab  shop_notification-worker  replicated-job");
  t.is(lineAt(53), "shop_notification-worker   replicated-job");
  t.is(lineAt(39), "0123456789ab   shop_notification-worker");
  t.is(lineAt(10), "shop_notification-worker");
  t.is(renderTable(columns, [], { columns: 11 }), "NAME  COUNT\n", "an empty list keeps its header");
});

test("no heading or name is cut: a needed column without room moves below its row", (t) => {
  const row = { NAME: ["a-service-with-a-long-name.12"], "MANAGER STATUS": ["Leader"], ADDRESS: ["10.0.0.1"] } as const;
  t.deepEqual(oneRow(row, 48).split("\n"), [
    "NAME                            MANAGER STATUS",
    "a-service-with-a-long-name.12   Leader",
    "    ADDRESS: 10.0.0.1",
    "",
  ]);
});

test("on a narrow screen a list continues in its column, and a sentence below its row", (t) => {
  const row = {
    NAME: ["web"],
    ERROR: ["no suitable node (insufficient memory on 3 nodes)", { holds: "sentence" }],
    PORTS: ["*:80->80/tcp, *:443->443/tcp, *:443->443/udp", { holds: "list" }],
  } as const;
  t.is(oneRow(row).split("\n").length, 3, "a pipe gets one line for each row");
  t.deepEqual(oneRow(row, 40).split("\n"), [
    "NAME  PORTS",
    "web   *:80->80/tcp, *:443->443/tcp,",
    "      *:443->443/udp",
    "    ERROR: no suitable node",
    "    (insufficient memory on 3 nodes)",
    "",
  ]);
});

test("indented and painted rows", (t) => {
  const text = renderTable(columns.slice(0, 1), [{ name: "a", count: 0 }], {
    indent: 2,
    paint: (line) => `<${line}>`,
  });
  t.is(text, "  NAME\n<  a>\n");
});

test("sections leave out what is empty", (t) => {
  t.is(
    renderSections([
      ["ID", "x"],
      ["Empty", ""],
      ["Long name", "y"],
      ["List", ["a", "b"]],
      ["None", []],
      ["Inner", [["K", "v"]]],
      ["Hollow", [["K", ""]]],
    ]),
    "ID:         x\nLong name:  y\nList:\n  a\n  b\nInner:\n  K:  v\n",
  );
});

test("spans of time as people say them", (t) => {
  const second = 1000;
  const rows: readonly (readonly [number, string])[] = [
    [0, "less than a second"],
    [second, "1 second"],
    [5 * second, "5 seconds"],
    [59 * second, "59 seconds"],
    [60 * second, "about a minute"],
    [150 * second, "2 minutes"],
    [3600 * second, "about an hour"],
    [3 * 3600 * second, "3 hours"],
    [3 * 86_400 * second, "3 days"],
    [20 * 86_400 * second, "2 weeks"],
    [90 * 86_400 * second, "3 months"],
    [800 * 86_400 * second, "2 years"],
  ];
  for (const [span, text] of rows) t.is(humanDuration(span), text);
  t.is(timeAgo({ seconds: 10, nanos: 0 }, 15_000), "5 seconds ago");
  t.is(timeAgo({ seconds: 20, nanos: 0 }, 15_000), "less than a second ago");
  t.is(timeAgo(undefined, 0), "");
});

test("JSON is protobuf's own: durations as texts, payloads with their type", (t) => {
  const value = {
    restart: { delay: { seconds: 90 }, window: {} },
    update: { monitor: { nanos: 5_000_000 }, delay: { seconds: 1, nanos: 1 } },
    labels: { delay: "a label", payload: "b" },
    list: [{ payload: { typeUrl: "t/known", value: Buffer.from("hi").toString("base64") } }],
    other: { payload: { typeUrl: "t/unknown", value: "AA==" } },
  };
  t.deepEqual(canonicalJson(value, { "t/known": (payload) => ({ text: payload.toString() }) }), {
    restart: { delay: "90s", window: "0s" },
    update: { monitor: "0.005s", delay: "1.000000001s" },
    labels: { delay: "a label", payload: "b" },
    list: [{ payload: { "@type": "t/known", text: "hi" } }],
    other: { payload: { "@type": "t/unknown", value: "AA==" } },
  });
});
