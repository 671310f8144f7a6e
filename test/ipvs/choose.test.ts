import { readlinkSync } from "node:fs";
import { chooseLoadBalancer, type LoadBalancerChoice } from "../../ipvs/choose.js";
import { IpvsSocket } from "../../native-bindings/ipvs/socket.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { missingProbe } from "../kernel/probes.js";
import { withPath } from "../with-path.js";

const threadNamespace = () => readlinkSync("/proc/thread-self/ns/net");

interface Tried {
  readonly choice: LoadBalancerChoice;
  /** The thread's network namespace before and after the choice. */
  readonly namespaces: readonly [string, string];
}

let tried: Tried | undefined;

/** Returns the choice made without a preference. It is cached for all tests, because it takes seconds in User-Mode Linux. */
function chosenFreely(): Tried {
  if (!tried) {
    const before = threadNamespace();
    const choice = chooseLoadBalancer();
    tried = { choice, namespaces: [before, threadNamespace()] };
  }
  return tried;
}

function kernelHasIpvs(): boolean {
  using socket = IpvsSocket.open();
  return socket !== undefined;
}

const ipvs = kernelHasIpvs();
const nftables = missingProbe(["nftables"]) === undefined;

kernelTest(
  "nf_tables is preferred to IPVS, and a rejected driver is reported with the reason",
  { needs: ["load-balancer"], everyKernel: true },
  (t) => {
    const { choice } = chosenFreely();
    t.is(choice.name, nftables ? "nftables" : "ipvs");
    t.deepEqual(
      choice.refused.map(({ name }) => name),
      nftables ? [] : ["nftables"],
    );
    t.is(chooseLoadBalancer({ first: "ipvs" }).name, ipvs ? "ipvs" : "nftables");
    if (choice.name === "none") return t.fail("some driver works on every kernel that the tests run on");
    t.deepEqual(choice.algorithms, ["round-robin", "source-hash", ...(nftables ? [] : ["least-connections"])]);
    t.is(choice.marking, nftables ? undefined : "ipset");
    const one = choice.create();
    const other = choice.create();
    t.is(one.name, choice.name);
    t.not(one, other);
  },
);

kernelTest(
  "IPv6 is balanced where the kernel can, and else the reason is said",
  { needs: ["load-balancer"], everyKernel: true },
  (t) => {
    const { choice } = chosenFreely();
    if (choice.name === "none") return t.fail("some driver works on every kernel that the tests run on");
    const obstacle = missingProbe(
      choice.name === "ipvs" ? ["ipv6", "ipvs-ipv6", "ip6tables-legacy"] : ["ipv6", "nftables-ipv6"],
    );
    t.is(choice.balancesIpv6, obstacle === undefined, choice.ipv6Refusal ?? "");
    t.is(choice.create().balancesIpv6, choice.balancesIpv6);
    t.is(choice.ipv6Refusal === undefined, choice.balancesIpv6);
  },
);

kernelTest("a driver that is asked for is used, or none", { needs: ["load-balancer"], everyKernel: true }, (t) => {
  t.is(chooseLoadBalancer({ only: "ipvs" }).name, ipvs ? "ipvs" : "none");
  const choice = chooseLoadBalancer({ only: "nftables" });
  if (choice.name === "none")
    t.deepEqual(
      choice.refused.map(({ name }) => name),
      ["nftables"],
    );
  else t.is(choice.name, "nftables");
});

kernelTest("choosing leaves the thread in its namespace", { needs: ["load-balancer"], everyKernel: true }, (t) => {
  const [before, after] = chosenFreely().namespaces;
  t.is(after, before);
});

kernelTest("without iptables, IPVS is refused with what to install", { needs: ["ipvs"] }, (t) => {
  withPath("/nonexistent", () => {
    const reason = "iptables is missing; install iptables, and restart tswarmd";
    t.deepEqual(chooseLoadBalancer({ only: "ipvs" }), { name: "none", refused: [{ name: "ipvs", reason }] });
  });
});
