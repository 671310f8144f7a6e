import { execFileSync } from "node:child_process";
import { inNamespace, openNamespace } from "../../../netns/index.js";
import { HostReachReader } from "../../../src/agent/network/kernel/host-reach.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { testNamespace } from "../../kernel/sandbox-name.js";

for (const type of ["unreachable", "prohibit", "blackhole", "throw"]) {
  kernelTest(`a default route of the type ${type} leads nowhere`, { needs: ["network-namespaces", "ipv6"] }, (t) => {
    const name = testNamespace(type);
    execFileSync("ip", ["netns", "add", name]);
    t.teardown(() => execFileSync("ip", ["netns", "delete", name]));
    execFileSync("ip", ["-n", name, "link", "set", "lo", "up"]);
    for (const family of ["-4", "-6"]) execFileSync("ip", ["-n", name, family, "route", "add", type, "default"]);
    using namespace = openNamespace(name);
    const reach = inNamespace(namespace, () => new HostReachReader("2001:db8::1").read(true));
    t.deepEqual(reach, { ip: [], ip6: [] });
  });
}
