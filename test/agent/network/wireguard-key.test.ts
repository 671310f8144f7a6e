import { existsSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { WireguardKey } from "../../../src/agent/network/encryption/wireguard-key.js";
import { temporaryDirectory } from "../../temporary-directory.js";

function keyFile(t: ExecutionContext): string {
  return join(temporaryDirectory(t), "network", "wireguard.json");
}

/** Returns the key that a node uses at the time `nowMs`. */
function keyAt(path: string, nodeId: string, nowMs: number) {
  const key = new WireguardKey(path, nodeId, nowMs);
  key.use(nowMs);
  return key.keys;
}

const NOW = 1_800_000_000_000;

test("a node keeps its key, which nobody else can read", (t) => {
  const path = keyFile(t);
  const keys = keyAt(path, "one", NOW);
  t.is(statSync(path).mode & 0o777, 0o600);
  t.deepEqual(keyAt(path, "one", NOW + 1000), keys);
});

test("a node whose file is removed goes on, and has another key after a restart", (t) => {
  const path = keyFile(t);
  const key = new WireguardKey(path, "one", NOW);
  key.use(NOW);
  rmSync(path);
  key.use(NOW + 120_000);
  t.notDeepEqual(keyAt(path, "one", NOW + 130_000), key.keys);
});

test("a key that is not used is not kept", (t) => {
  const path = keyFile(t);
  new WireguardKey(path, "one");
  t.false(existsSync(path));
});

test("a folder that was copied from another node gives a new key", (t) => {
  const path = keyFile(t);
  const keys = keyAt(path, "one", NOW);
  const copy = keyAt(path, "two", NOW + 1000);
  t.notDeepEqual(copy, keys);
  t.deepEqual(keyAt(path, "two", NOW + 2000), copy);
});

test("a damaged file gives a new key", (t) => {
  const path = keyFile(t);
  keyAt(path, "one", NOW);
  for (const contents of ["", "{", "null", '{"nodeId":"one"}', '{"nodeId":"one","privateKey":"AAAA"}']) {
    writeFileSync(path, contents);
    utimesSync(path, NOW / 1000, NOW / 1000);
    const keys = keyAt(path, "one", NOW + 1000);
    t.deepEqual(keyAt(path, "one", NOW + 2000), keys, contents);
  }
});

test("a node whose clock went back gets a new key, since the others would take its handshakes for old ones", (t) => {
  const path = keyFile(t);
  const key = new WireguardKey(path, "one", NOW);
  key.use(NOW);
  key.use(NOW + 3_600_000);
  t.deepEqual(new WireguardKey(path, "one", NOW + 3_600_001).keys, key.keys);
  t.notDeepEqual(new WireguardKey(path, "one", NOW + 3_599_000).keys, key.keys);
});

test("the time of use is written once a minute at most", (t) => {
  const path = keyFile(t);
  const key = new WireguardKey(path, "one", NOW);
  key.use(NOW);
  key.use(NOW + 59_000);
  t.is(statSync(path).mtimeMs, NOW);
  key.use(NOW + 61_000);
  t.is(statSync(path).mtimeMs, NOW + 61_000);
});
