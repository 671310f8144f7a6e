/** Tests which addresses the advice for a DNS record names. */
import test from "ava";
import { CertificateCause as Cause } from "../../../../src/api/generated/tswarm/v1/ingress.js";
import { judge, type UrlOutcome } from "../../../../src/manager/features/ingress/certificates/challenge-url.js";
import { problemOf } from "../../../../src/manager/features/ingress/certificates/problems.js";
import { recordTarget, withRecordTarget } from "../../../../src/manager/features/ingress/certificates/record-target.js";
import { addressedNode, type NodeAddresses } from "../../../model/addressed-node.js";

const SET = 'to set the address of a node, run "tsctl node update --label-add tswarm.public-address=ADDRESS h1"';
const UNKNOWN = "the public address of a proxy node; no public address is known for h1";
const LAN = { own: "192.168.1.5" };

const TARGETS: Readonly<Record<string, readonly [readonly NodeAddresses[], isPublicCa: boolean, string]>> = {
  "public addresses": [
    [{ links: "eth0=203.0.113.1" }, { label: "203.0.113.2" }, {}],
    true,
    "a proxy node (203.0.113.1, 203.0.113.2)",
  ],
  "unknown ones": [[{}], true, `${UNKNOWN}; ${SET}`],
  "unknown ones, and a CA that may be near": [
    [{}],
    false,
    `${UNKNOWN}; a public CA cannot connect to the private address 10.88.0.11; ${SET}`,
  ],
  "a LAN with a CA of its own": [[LAN], false, "a proxy node (192.168.1.5)"],
  "a LAN with Let's Encrypt": [[LAN], true, `${UNKNOWN}; ${SET}`],
  "a private label": [[{ label: "10.88.0.11" }], false, "a proxy node (10.88.0.11)"],
  "a private label with Let's Encrypt": [[{ label: "10.88.0.11" }], true, `${UNKNOWN}; ${SET}`],
  "no proxy": [[], true, "a proxy node"],
};

for (const [title, [nodes, isPublicCa, expected]] of Object.entries(TARGETS)) {
  test(`the target of a record for ${title}`, (t) => {
    const proxies = nodes.map((one, at) => addressedNode(`h${at + 1}`, one));
    const { text, unknown } = recordTarget(proxies, isPublicCa);
    t.is([text, ...unknown].join("; "), expected);
  });
}

function remedyOf(addresses: NodeAddresses, kind: Extract<UrlOutcome, { address: string }>["kind"], address: string) {
  const proxies = [addressedNode("h1", addresses)];
  const facts = { host: "shop.test", proxies, target: recordTarget(proxies, true), isLenient: false };
  return judge(facts, [{ kind, address, detail: "" }])!.remedy;
}

for (const kind of ["closed", "other", "redirected"] as const) {
  test(`the remedy for the outcome "${kind}" names no private address, and keeps a record that is right`, (t) => {
    for (const addresses of [{ links: "eth0=203.0.113.1" }, { label: "203.0.113.1" }]) {
      t.regex(remedyOf(addresses, kind, "192.0.2.1"), /point the A record at a proxy node \(203\.0\.113\.1\)/);
      t.regex(remedyOf(addresses, kind, "2001:db8::1"), /remove the AAAA record, and point the name at/);
      t.notRegex(remedyOf(addresses, kind, "203.0.113.1"), /record/);
    }
    const unknown = remedyOf({}, kind, "192.0.2.1");
    t.true(unknown.endsWith(SET), unknown);
    t.notRegex(unknown, /10\.88/);
  });
}

test("a refusal of the CA gains the addresses only if it is about a record", (t) => {
  const target = recordTarget([addressedNode("h1", { label: "203.0.113.1" })], true);
  const remedy = (cause: Cause): string => withRecordTarget(problemOf(cause, "why", "how"), target).remedy;
  t.is(remedy(Cause.CERTIFICATE_NO_ADDRESS), "how; the name has to lead to a proxy node (203.0.113.1)");
  t.is(remedy(Cause.CERTIFICATE_REFUSED), "how");
});
