import test from "ava";
import { UsageError } from "../../src/cli/failure.js";
import { FlagReader } from "../../src/cli/flag-reader.js";
import { readHttpLabels } from "../../src/cli/service/spec/http-routes.js";

type Values = Readonly<Record<string, string>>;

const labels = (values: Values): Values => ({
  tier: "front",
  ...Object.fromEntries(Object.entries(values).map(([name, text]) => [`tswarm.http.${name}`, text])),
});
const edit = (of: "create" | "update", flags: Record<string, unknown>, before: Values = {}) =>
  readHttpLabels(new FlagReader(flags), of)(labels(before));
const SHOP = { host: "a.test, B.test", port: "80" };

test("the flags of create are shorthand for labels", (t) => {
  const lists = { httpHost: ["A.test,b.test", "*.c.test"], httpPath: ["/api/", "/v2"] };
  const settings = { httpPort: "80", httpProtocol: "h2c", httpWeight: "0", httpCertificate: "private" };
  t.deepEqual(
    edit("create", { ...lists, ...settings }),
    labels({
      host: "a.test,b.test,*.c.test",
      path: "/api,/v2",
      port: "80",
      protocol: "h2c",
      weight: "0",
      certificate: "private",
    }),
  );
});

test("the flags of update change what they name, and nothing else", (t) => {
  const cases: readonly (readonly [Record<string, unknown>, Values, Values])[] = [
    [{}, { host: "not a host" }, { host: "not a host" }],
    [
      { httpHostAdd: ["a.test"], httpPort: "80", httpPathAdd: ["/api"] },
      {},
      { host: "a.test", port: "80", path: "/api" },
    ],
    [{ httpHostAdd: ["c.test", "a.test"], httpHostRm: ["b.test."] }, SHOP, { ...SHOP, host: "a.test,c.test" }],
    [{ httpHostRm: ["a.test", "b.test"] }, { ...SHOP, weight: "5", path: "/x" }, {}],
    [{ httpPathAdd: ["/api"] }, SHOP, { ...SHOP, path: "/,/api" }],
    [{ httpPathAdd: ["/api"], httpPathRm: ["/"] }, SHOP, { ...SHOP, path: "/api" }],
    [{ httpWeight: "" }, { ...SHOP, weight: "5" }, SHOP],
  ];
  for (const [flags, before, after] of cases) t.deepEqual(edit("update", flags, before), labels(after));
});

test("an error names the flag", (t) => {
  const cases = [
    ["create", { httpHost: ["a.test"] }, {}, /^--http-port is missing; /],
    ["create", { httpPort: "80" }, {}, /^--http-host is missing; /],
    ["create", { httpHost: ["https://a.test"] }, {}, /^--http-host: "https:\/\/a.test" is not a host name/],
    [
      "create",
      { httpHost: ["a.test"], httpPort: "80", httpCertificate: "own" },
      {},
      /^--http-certificate: "own" is not/,
    ],
    ["update", { httpWeight: "5" }, {}, /^--http-host-add is missing; /],
    ["update", { httpWeight: "500" }, SHOP, /^--http-weight: "500" is not a number from 0 to 100$/],
    ["update", { httpHostRm: ["c.test"] }, SHOP, /^--http-host-rm: the service has no host c.test$/],
    ["update", { httpPathRm: ["/"] }, SHOP, /^--http-path-rm: cannot remove the last path/],
    ["update", { httpPathAdd: ["api"] }, SHOP, /^--http-path-add: "api" is not a path prefix/],
  ] as const;
  for (const [of, flags, before, message] of cases)
    t.throws(() => edit(of, flags, before), { instanceOf: UsageError, message });
});
