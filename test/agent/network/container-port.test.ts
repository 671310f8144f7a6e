/** The engine's resolv.conf and hosts of a standalone container, as real files. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { containerPort } from "../../../src/agent/network/kernel/container-port.js";
import { temporaryDirectory } from "../../temporary-directory.js";

const OF_ENGINE = { resolvConf: "nameserver 127.0.0.1\n", hosts: "127.0.0.1\tlocalhost\n" };
const OURS = { resolvConf: "nameserver 127.0.0.11\n", hosts: "10.0.1.7\tcounter\n" };

/** Returns the engine's files after ours were written for the namespace at a path. */
function filesAfterWrite(t: ExecutionContext, path: string): typeof OURS {
  const folder = temporaryDirectory(t);
  writeFileSync(join(folder, "resolv.conf"), OF_ENGINE.resolvConf);
  writeFileSync(join(folder, "hosts"), OF_ENGINE.hosts);
  const kernel = {} as Parameters<typeof containerPort>[1];
  const port = containerPort({ nodeId: "node1", stateDir: temporaryDirectory(t) }, kernel);
  port.writeFiles("counter", { path, folder, ...OURS });
  return {
    resolvConf: readFileSync(join(folder, "resolv.conf"), "utf8"),
    hosts: readFileSync(join(folder, "hosts"), "utf8"),
  };
}

test("a container that runs gets our name server and hosts", (t) => {
  const { resolvConf, hosts } = filesAfterWrite(t, "/proc/self/ns/net");
  t.true(resolvConf.startsWith(OURS.resolvConf));
  t.is(hosts, OURS.hosts);
});

test("a write that comes after a container's end leaves the files of its next start to the engine", (t) => {
  t.deepEqual(filesAfterWrite(t, join(temporaryDirectory(t), "unmounted")), OF_ENGINE);
});
