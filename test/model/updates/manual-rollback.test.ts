/** Tests what a rollback by hand restores, and which restrictions outlive a deployment. */
import test from "ava";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { manualRollback } from "../../../src/model/updates/manual-rollback.js";
import { safeRollback } from "../../../src/model/updates/safe-rollback.js";
import { markedByHand, withRestrictionsByHand } from "../../../src/model/updates/set-by-hand.js";

/** @param text ports as "8080:80", and labels as "KEY=VALUE" without the prefix "tswarm." */
function specOf(text: string, name = "web"): ServiceSpec {
  const words = text.split(" ").filter(Boolean);
  const labels = words.filter((word) => word.includes("=")).map((word) => `tswarm.${word}`.split("="));
  const ports = words.filter((word) => !word.includes("=")).map((word) => word.split(":").map(Number));
  return ServiceSpec.fromPartial({
    annotations: { name, labels: Object.fromEntries(labels) },
    endpoint: { ports: ports.map(([publishedPort, targetPort]) => ({ publishedPort, targetPort })) },
  });
}

const SITE = "http.host=a.test http.port=80";
const LOGIN = "http.basic-auth=secret:users";
const ADMIN = "http.routes.admin.host=admin.test";
const LIST = "allow-from=10.0.0.0/24";

type Row = readonly [earlier: string, present: string, restored: string | { opens: string }, other?: string];

const ROLLBACKS: Readonly<Record<string, Row>> = {
  "keeps an added list": ["80:80", `80:80 ${LIST}`, `80:80 ${LIST}`],
  "restores a narrower list": [`80:80 ${LIST}`, "80:80 allow-from=10.0.0.0/8", `80:80 ${LIST}`],
  "keeps a list of destinations": ["allow-to=public", "allow-to=public:443", "allow-to=public:443"],
  "keeps an added address": ["80:80", "80:80 publish-on=127.0.0.1:80", "80:80 publish-on=127.0.0.1:80/tcp"],
  "keeps an exchanged address": [
    "80:80 publish-on=203.0.113.5:80",
    "80:80 publish-on=10.0.0.5:80",
    "80:80 publish-on=10.0.0.5:80/tcp",
  ],
  "restores loopback": [
    "80:80 publish-on=127.0.0.1:80",
    "80:80 publish-on=10.0.0.5:80",
    "80:80 publish-on=127.0.0.1:80",
  ],
  "leaves a removed port closed": ["80:80 81:81", "80:80", "80:80"],
  "drops the labels of a removed port": ["80:80 81:81 publish-on=10.0.0.5:81 allow-from=10.0.0.1:81", "80:80", "80:80"],
  "restores the number of a port, with its list": ["80:80", `81:80 ${LIST}`, `80:80 ${LIST}`],
  "takes a port back from another service, with its list": ["80:80", "", `80:80 ${LIST}`, `80:8000 ${LIST}`],
  "takes no list of an unrelated service": ["80:80", "80:80", "80:80", `81:81 ${LIST}`],
  "keeps an added login": [SITE, `${SITE} ${LOGIN}`, `${SITE} ${LOGIN}`],
  "restores a host, with the added login": [SITE, `http.host=b.test http.port=80 ${LOGIN}`, `${SITE} ${LOGIN}`],
  "takes a route back from another service, with its login": [SITE, "", `${SITE} ${LOGIN}`, `${SITE} ${LOGIN}`],
  "keeps the addresses of a route": [
    `${SITE} http.listen=0.0.0.0/0`,
    `${SITE} http.listen=100.64.0.0/10`,
    `${SITE} http.listen=100.64.0.0/10`,
  ],
  "leaves removed routing closed": [SITE, "", ""],
  "leaves a removed route closed": [`${SITE} ${ADMIN}`, SITE, SITE],
  "leaves a removed host closed": ["http.host=a.test,b.test http.port=80", SITE, SITE],
  "restores a route whose requests are served anyway": [
    `${SITE} http.routes.api.path=/api`,
    SITE,
    `${SITE} http.routes.api.path=/api`,
  ],
  "keeps a blocked route": [
    `${SITE} ${ADMIN}`,
    `${SITE} ${ADMIN} http.routes.admin.deny=true`,
    `${SITE} ${ADMIN} http.routes.admin.deny=true`,
  ],
  "is refused where a route has replaced a port": ["8080:80", `${SITE} ${LOGIN}`, { opens: "port 8080/tcp" }],
};

for (const [name, [earlier, now, restored, other]] of Object.entries(ROLLBACKS)) {
  test(`a rollback by hand ${name}`, (t) => {
    const present = specOf(now);
    const basis = { present, converged: present, others: other === undefined ? [] : [specOf(other, "other")] };
    const result = manualRollback(basis, specOf(earlier), safeRollback);
    if (typeof result === "string") {
      t.deepEqual<unknown, unknown>({ opens: result }, restored);
      return;
    }
    t.deepEqual(result.spec, specOf(String(restored)));
    t.is(result.notes.length > 0, restored !== earlier, "it says what it keeps");
  });
}

const UNFINISHED: Readonly<Record<string, Row>> = {
  "is refused for a removed port": ["80:80 81:81", "80:80", { opens: "port 81/tcp" }],
  "is refused for a removed route": [`${SITE} ${ADMIN}`, SITE, { opens: "route admin.test/" }],
  "is refused where a route has replaced a port": ["8080:80", `${SITE} ${LOGIN}`, { opens: "port 8080/tcp" }],
  "restores the number of a port": ["80:80", "81:80", "80:80"],
  "restores the host of a route": [SITE, "http.host=b.test http.port=80", SITE],
  "takes a port back from another service": ["80:80", "", "80:80", "80:8000"],
  "removes an added port": ["80:80", "80:80 81:81", "80:80"],
};

for (const [name, [earlier, now, restored, other]] of Object.entries(UNFINISHED)) {
  test(`during an update, a rollback by hand ${name}`, (t) => {
    const others = other === undefined ? [] : [specOf(other, "other")];
    const basis = { present: specOf(now), converged: specOf(earlier), others };
    const result = manualRollback(basis, specOf(earlier), safeRollback);
    t.deepEqual<unknown, unknown>(
      typeof result === "string" ? { opens: result } : result.spec,
      typeof restored === "string" ? specOf(restored) : restored,
    );
  });
}

const DEPLOYMENTS: Readonly<Record<string, readonly [before: string, byHand: string, file: string, result: string]>> = {
  "keeps a list": ["80:80", `80:80 ${LIST}`, "80:80", `80:80 ${LIST} stack.set-by-hand=tswarm.allow-from`],
  "replaces a list that the file names": ["80:80", `80:80 ${LIST}`, "80:80 allow-from=none", "80:80 allow-from=none"],
  "removes a list that a file has set": [`80:80 ${LIST}`, `80:80 ${LIST}`, "80:80", "80:80"],
  "removes a list that may be dropped": [
    "80:80",
    `80:80 ${LIST}`,
    "80:80 may-drop=allow-from",
    "80:80 may-drop=allow-from",
  ],
  "drops the entry of a removed port": ["80:80", "80:80 allow-from=10.0.0.1:80", "", ""],
  "keeps the address of a port that gets another number": [
    "80:80",
    "80:80 publish-on=127.0.0.1:80",
    "81:80",
    "81:80 publish-on=127.0.0.1:81/tcp stack.set-by-hand=tswarm.publish-on",
  ],
  "keeps a login": [SITE, `${SITE} ${LOGIN}`, SITE, `${SITE} ${LOGIN} stack.set-by-hand=tswarm.http.basic-auth`],
  "ends a login with its route": [SITE, `${SITE} ${LOGIN}`, "", ""],
  "keeps a blocked path": [
    SITE,
    `${SITE} http.routes.x.path=/x http.routes.x.deny=true`,
    SITE,
    `${SITE} http.routes.x.path=/x http.routes.x.deny=true stack.set-by-hand=tswarm.http.routes.x.deny,tswarm.http.routes.x.path`,
  ],
  "removes a route that restricts nothing": [SITE, `${SITE} ${ADMIN}`, SITE, SITE],
};

for (const [name, [before, byHand, file, result]] of Object.entries(DEPLOYMENTS)) {
  test(`after an update by hand, a deployment ${name}`, (t) => {
    const deployed = withRestrictionsByHand(markedByHand(specOf(before), specOf(byHand)), specOf(file));
    t.deepEqual(deployed, specOf(result));
    t.deepEqual(withRestrictionsByHand(deployed, specOf(file)), deployed, "the next deployment changes nothing");
  });
}
