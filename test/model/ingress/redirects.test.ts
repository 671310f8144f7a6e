import test from "ava";
import { redirectLoops } from "../../../src/model/ingress/redirects.js";

/** Each route is "ADDRESS" or "ADDRESS>LOCATION". The host "plain.test" has no certificate. */
const CASES: Readonly<Record<string, readonly [routes: string, loops: readonly string[]]>> = {
  "an exact path to its prefix": ["a.test/app$>/app/ a.test/app", []],
  "an exact path to a path without a route": ["a.test/$>/app/", []],
  "an exact path to itself": ["a.test/app$>https://A.test:443/app", ["a.test/app → a.test/app"]],
  "two exact paths, and one that leads to them": [
    "a.test/x$>/y a.test/y$>/x a.test/z$>/x",
    ["a.test/x → a.test/y → a.test/x", "a.test/y → a.test/x → a.test/y"],
  ],
  "two hosts": [
    "a.test/>https://b.test b.test/>http://a.test/",
    ["a.test/ → b.test/ → a.test/", "b.test/ → a.test/ → b.test/"],
  ],
  "a prefix to a path below it": ["a.test/>/app/", ["a.test/ → a.test/app/"]],
  "the same with a route for that path": ["a.test/>/app/ a.test/app", []],
  "a path that starts so to a longer one": ["a.test/app*>/app2", ["a.test/app → a.test/app2"]],
  "a route that is passed twice": ["a.test/old>/new a.test/new$>/old/start a.test/new", []],
  "a wildcard to a name that may be elsewhere": ["*.a.test/>https://www.a.test", []],
  "a wildcard to a path of its own": ["*.a.test/x$>/x", ["*.a.test/x → *.a.test/x"]],
  "another port": ["a.test/>https://a.test:8443", []],
  "HTTPS that another server ends": ["plain.test/>https://plain.test", []],
};

for (const [title, [routes, loops]] of Object.entries(CASES)) {
  test(`${title} ${loops.length > 0 ? "loops" : "does not loop"}`, (t) => {
    const sites = routes.split(" ").map((text) => {
      const [, host = "", path = "", location] = /^([^/]+)([^>]+)(?:>(.*))?$/.exec(text)!;
      return { host, path, location, isPlain: host === "plain.test" };
    });
    t.deepEqual([...redirectLoops(sites).values()], loops);
  });
}
