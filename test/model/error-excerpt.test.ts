/** Tests which lines of a failed program's log a deployment shows. */
import test from "ava";
import { errorExcerpt } from "../../src/model/logs/error-excerpt.js";

const times = (count: number, ...lines: readonly string[]): string[] =>
  Array.from({ length: count }, () => lines).flat();

const LOGS: Readonly<Record<string, readonly [before: readonly string[], error: string, after: readonly string[]]>> = {
  "Node.js": [
    ["node:internal/modules/cjs/loader:1228", "  throw err;", "  ^"],
    "Error: Cannot find module 'express'",
    [
      "Require stack:",
      "- /app/server.js",
      ...times(10, "    at Module._load (node:internal/modules/cjs/loader:1051:27)"),
      "  code: 'MODULE_NOT_FOUND',",
      "}",
      "Node.js v20.20.2",
    ],
  ],
  Python: [
    ["Traceback (most recent call last):", ...times(12, '  File "/app/manage.py", line 22, in <module>', "    main()")],
    "ModuleNotFoundError: No module named 'shop'",
    [],
  ],
  Java: [
    ["java.lang.IllegalStateException: failed to start", ...times(30, "\tat shop.Main.main(Main.java:7)")],
    "Caused by: java.net.UnknownHostException: db",
    [...times(30, "\tat java.base/java.net.Socket.connect(Socket.java:633)"), "\t... 12 more"],
  ],
  Ruby: [
    [],
    "/app/config.ru:3:in `require': cannot load such file -- shop (LoadError)",
    times(20, "\tfrom /app/config.ru:3:in `<main>'"),
  ],
  Go: [["listening"], "panic: assignment to entry in nil map", times(15, "main.serve(0x1)", "\t/app/main.go:12 +0x2c")],
};

for (const [language, [before, error, after]] of Object.entries(LOGS)) {
  test(`the message above or below a stack trace of ${language} is shown`, (t) => {
    const lines = errorExcerpt([...before, error, ...after], 10);
    t.true(lines.includes(error), lines.join("\n"));
    t.true(lines.length <= 10);
  });
}

test("a short log is shown whole, and of one without an error the end", (t) => {
  t.deepEqual(errorExcerpt(["Error: x", "    at main"], 10), ["Error: x", "    at main"]);
  t.deepEqual(errorExcerpt(["1", "2", "3", "4"], 3), ["2", "3", "4"]);
});
