import { readFileSync } from "node:fs";
import test from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ConstraintError, nodeMatches, parseConstraints } from "../../../src/model/constraint.js";

interface Vector {
  readonly name: string;
  readonly input: readonly string[];
  readonly expected: {
    readonly ok: boolean;
    readonly error?: string;
    readonly key?: string;
    readonly operator?: string;
    readonly value?: string;
  };
}

const file = new URL("../../../../test/data/vectors/constraint_parse.json", import.meta.url);
const { cases } = JSON.parse(readFileSync(file, "utf8")) as { cases: readonly Vector[] };

/** Expressions that only tswarm accepts: the reference implementation refuses keys of one character. */
const READ_HERE = new Set(["n==v"]);

test(`${cases.length} expressions are read as the reference reads them, but for keys of one character`, (t) => {
  t.true(cases.length > 50);
  for (const { name, input, expected } of cases) {
    if (READ_HERE.has(name)) {
      t.false(expected.ok, name);
      t.notThrows(() => parseConstraints(input), name);
      continue;
    }
    if (expected.ok) {
      const { key, operator, value } = expected;
      t.deepEqual(parseConstraints(input), [{ key, operator, value } as never], name);
    } else {
      t.throws(() => parseConstraints(input), { instanceOf: ConstraintError, message: expected.error! }, name);
    }
  }
});

const node = Node.fromPartial({
  id: "abc",
  role: NodeRole.MANAGER,
  spec: { annotations: { labels: { disk: "SSD", Zone: "a" } } },
  description: {
    hostname: "host1",
    platform: { architecture: "x86_64", os: "linux" },
    engine: { labels: { gpu: "yes" } },
  },
  status: { addr: "10.1.2.3" },
});

const TABLE: readonly (readonly [expression: string, fits: boolean])[] = [
  ["node.id==abc", true],
  ["node.id!=abc", false],
  ["node.hostname==HOST1", true],
  ["node.hostname!=host2", true],
  ["node.role==manager", true],
  ["node.role==worker", false],
  ["node.ip==10.1.2.3", true],
  ["node.ip==10.1.2.4", false],
  ["node.ip==10.1.0.0/16", true],
  ["node.ip!=10.1.0.0/16", false],
  ["node.ip!=10.2.0.0/16", true],
  ["node.platform.os==Linux", true],
  ["node.platform.arch==x86_64", true],
  ["node.labels.disk==ssd", true],
  ["NODE.LABELS.disk==ssd", true],
  ["node.labels.Disk==ssd", false],
  ["node.labels.disk==s*", false],
  ["node.labels.rack==a", false],
  ["node.labels.rack!=a", true],
  ["engine.labels.gpu==yes", true],
  ["engine.labels.gpu!=yes", false],
  ["node.platform.arch==amd64", true],
  ["node.platform.arch!=amd64", false],
  ["node.platform.arch==arm64", false],
  ["node.ip==10.1.2.3/8", true],
  ["node.ip==10.1.2.3/32", true],
  ["node.ip!=10.1.2.3/32", false],
  ["node.ip==0.0.0.0/0", true],
  ["node.ip==10.1.2.3/33", false],
  ["node.ip!=10.1.2.3/33", false],
  ["node.ip==266.17.9.41", false],
  ["node.ip!=266.17.9.41", false],
  ["node.ip==2001:db8::2", false],
  ["node.ip!=2001:db8::2", true],
  ["node.labels.==x", false],
  ["node.labels.!=x", false],
  ["engine.labels.gpu!=yes", false],
  ["Node.Role==MANAGER", true],
  ["planet==earth", false],
  ["planet!=earth", false],
];

const SIX: typeof TABLE = [
  ["node.ip==2001:db8::2", true],
  ["node.ip==2001:db8::/32", true],
  ["node.ip!=2001:db8::/32", false],
  ["node.ip==2001:db9::/32", false],
  ["node.ip==10.0.0.0/8", false],
  ["node.ip!=0.0.0.0/0", true],
];

/** The expected matches for a node that has no description yet. */
const BARE: typeof TABLE = [
  ["node.hostname==a", false],
  ["node.hostname!=a", true],
  ["node.platform.os!=linux", true],
  ["node.platform.arch==amd64", false],
  ["node.labels.a!=b", true],
  ["engine.labels.a==b", false],
  ["node.ip==10.0.0.0/8", false],
  ["node.ip!=10.0.0.0/8", true],
  ["node.role==worker", true],
];

test("which nodes fit", (t) => {
  for (const [expression, fits] of TABLE) t.is(nodeMatches(parseConstraints([expression]), node), fits, expression);
  const six = Node.fromPartial({ status: { addr: "2001:DB8:0::2" } });
  for (const [expression, fits] of SIX) t.is(nodeMatches(parseConstraints([expression]), six), fits, expression);
  const bare = Node.fromPartial({ id: "x" });
  for (const [expression, fits] of BARE) t.is(nodeMatches(parseConstraints([expression]), bare), fits, expression);
  t.true(nodeMatches([], node));
  t.false(nodeMatches(parseConstraints(["node.id==abc", "node.role==worker"]), node));
});
