import { appendFileSync, existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { MAX_ADDRESSES, NameAddresses } from "../../../src/agent/network/allow-lists/name-addresses.js";
import { NameJournal } from "../../../src/agent/network/allow-lists/name-journal.js";
import { temporaryDirectory } from "../../temporary-directory.js";

const address = (at: number): string => `198.18.${at >> 8}.${at & 255}`;

function fullName(): NameAddresses {
  const names = new NameAddresses();
  names.add(
    "web",
    "s3.example",
    Array.from({ length: MAX_ADDRESSES }, (_, at) => address(at)),
  );
  names.add("web", "api.example", ["192.0.2.1"]);
  return names;
}

test("the oldest addresses without a connection make room, and only those of the full name", (t) => {
  const names = fullName();
  t.deepEqual(
    names.makeRoom("web", "s3.example", () => new Set()),
    [],
  );
  t.deepEqual(names.add("web", "s3.example", [address(1), "192.0.2.9"]), ["192.0.2.9"]);
  const removed = names.makeRoom("web", "s3.example", () => new Set([address(0)]));
  t.is(removed[0], address(2), "one has a connection, and one was given again");
  t.true(names.of("web", "s3.example").size <= MAX_ADDRESSES);
  t.deepEqual([names.nameOf("web", "192.0.2.9"), names.nameOf("web", "192.0.2.1")], ["s3.example", "api.example"]);
});

test("a new address is left out when all old ones have connections", (t) => {
  const names = fullName();
  const connected = new Set(names.of("web", "s3.example"));
  names.add("web", "s3.example", ["192.0.2.9"]);
  t.deepEqual(
    names.makeRoom("web", "s3.example", () => connected),
    ["192.0.2.9"],
  );
});

test("the journal keeps addresses in their order, survives a torn line, and goes with the last name", (t) => {
  const stateDir = temporaryDirectory(t);
  const path = join(stateDir, "network", "listed-names.jsonl");
  mkdirSync(join(stateDir, "network"));
  const start = (...added: readonly string[]) => {
    const names = new NameAddresses();
    const journal = new NameJournal(stateDir, names);
    for (const one of added) journal.append(["web", "a.example", names.add("web", "a.example", [one])]);
    return { names, journal };
  };
  start("192.0.2.1", "2001:db8::1");
  appendFileSync(path, '["web","a.example",["no address"]]\n["web","a.exa');
  start("192.0.2.3", "192.0.2.4");
  const { names, journal } = start();
  t.deepEqual(names.entries, [["web", "a.example", ["192.0.2.1", "2001:db8::1", "192.0.2.3", "192.0.2.4"]]]);
  t.true(names.forget(() => true));
  journal.rewrite();
  t.false(existsSync(path));
});
