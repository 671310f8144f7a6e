import test from "ava";
import { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { CheckChangesResponse } from "../../../src/api/generated/tswarm/v1/planner.js";
import { notesText, readUpdate } from "../../../src/model/status/update-report.js";
import { safeRollback } from "../../../src/model/updates/safe-rollback.js";
import { warningsIn } from "../../../src/operations/warnings/route-warnings.js";

/** @param text labels as "KEY=VALUE KEY=VALUE", those of routes without their prefix */
function spec(text: string, ports: readonly number[] = [5432, 8080]): ServiceSpec {
  const pairs = `host=a.test port=80 ${text}`
    .trim()
    .split(" ")
    .map((pair) => pair.split("="));
  const labels = Object.fromEntries(
    pairs.map(([key, value]) => [key === "publish-on" ? `tswarm.${key}` : `tswarm.http.${key}`, value]),
  );
  return ServiceSpec.fromPartial({
    annotations: { labels },
    endpoint: { ports: ports.map((publishedPort) => ({ publishedPort, targetPort: publishedPort % 1000 })) },
  });
}

const AUTH = "basic-auth=secret:users";
const LOGIN = "forward-auth=http://login:9091/check";
const ADMIN = `routes.admin.path=/admin routes.admin.${AUTH}`;
const DENIED = "routes.x.path=/admin routes.x.path-match=starts-with routes.x.deny=true";
const OPEN_API = "routes.api.path=/api routes.api.basic-auth=none";

const CASES: Record<string, readonly [previous: string, failed: string, restored: string | undefined]> = {
  "nothing that restricts": ["", "port=81 path=/x compress=true", ""],
  "the first address of a port": ["", "publish-on=127.0.0.1:5432", "publish-on=127.0.0.1:5432/tcp"],
  "a second restricted port": [
    "publish-on=wg0:8080",
    "publish-on=127.0.0.1:5432,eth0:8080",
    "publish-on=127.0.0.1:5432/tcp,wg0:8080/tcp",
  ],
  "another address": ["publish-on=wg0:5432", "publish-on=eth0:5432", "publish-on=wg0:5432"],
  "a password, but not the port that failed": ["", `port=81 ${AUTH}`, AUTH],
  "a login with its headers": [
    "",
    `${LOGIN} forward-auth-headers=X-User hsts=1d`,
    `${LOGIN} forward-auth-headers=X-User`,
  ],
  "a list of addresses beside a password": [AUTH, "allow=10.0.0.0/8", `${AUTH} allow=10.0.0.0/8`],
  "another password": [AUTH, "basic-auth=secret:other", AUTH],
  "the removal of a password": [AUTH, "", AUTH],
  "a policy": ["", "policy=staff", "policy=staff"],
  "another policy": ["policy=headers", "policy=staff", "policy=headers,staff"],
  "the return of the default policy": ["policy=none", "", ""],
  "a protected path": ["", `${ADMIN} routes.admin.port=81`, ADMIN],
  "a denied path": ["", `${DENIED} compress=true`, DENIED],
  "a password where everybody was denied": ["deny=true", AUTH, "deny=true"],
  "a protected path that was exact": [`${ADMIN} routes.admin.path-match=exact`, ADMIN, undefined],
  "a protected host that was not routed": ["", `routes.b.host=b.test routes.b.${AUTH}`, ""],
  "a protected host below a wildcard": [
    "host=*.a.test",
    `host=*.a.test routes.b.host=b.a.test routes.b.${AUTH}`,
    `host=*.a.test routes.b.host=b.a.test routes.b.${AUTH}`,
  ],
  "a password with an exempt path": ["", `${AUTH} ${OPEN_API}`, `${AUTH} ${OPEN_API}`],
  "an exchanged address": ["allow=10.0.0.1", "allow=10.0.0.2", "allow=10.0.0.2"],
  "a further address": ["allow=10.0.0.1", "allow=10.0.0.1,10.0.0.2", "allow=10.0.0.1"],
  "an exemption from an older password": [AUTH, `${AUTH} allow=10.0.0.0/8 ${OPEN_API}`, `${AUTH} allow=10.0.0.0/8`],
  "the removal of an exempt path": [`${AUTH} ${OPEN_API}`, AUTH, `${AUTH} routes.api.path=/api`],
  "a protected path below another port": [
    "routes.b.path=/b routes.b.port=81",
    `routes.c.path=/b/c routes.c.${AUTH}`,
    undefined,
  ],
};

for (const [name, [previous, failed, restored]] of Object.entries(CASES)) {
  test(`the automatic rollback of ${name}`, (t) => {
    const rollback = safeRollback(spec(failed), spec(previous));
    t.deepEqual(rollback.spec, restored === undefined ? undefined : spec(restored));
    t.is(notesText(rollback.notes) === "", restored === previous);
  });
}

test("a port keeps its address when its number is rolled back, but not on the host's network", (t) => {
  const failed = spec("publish-on=127.0.0.1:6432", [6432]);
  const { spec: restored, notes } = safeRollback(failed, spec(""));
  const note = notesText(notes);
  t.deepEqual(restored, spec("publish-on=127.0.0.1:5432/tcp"));
  t.is(note, "; access stays restricted by the update's label tswarm.publish-on");
  t.is(readUpdate({ message: `update rolled back at once${note}; waiting, because of a task` }).kept, notes.kept);
  t.deepEqual(safeRollback(failed, spec(""), true), {
    spec: undefined,
    notes: { obstacle: { kind: "would-open", text: "a restricted port" } },
  });
});

test("a change by hand that takes an access rule from a route gets a warning also where the leader may not be asked", (t) => {
  const warnings = (before: ServiceSpec, after: ServiceSpec) =>
    warningsIn(CheckChangesResponse.fromPartial({}), [{ current: Service.fromPartial({ spec: before }), spec: after }]);
  t.regex(
    warnings(spec(ADMIN), spec("")).join(),
    /: this change removes an access rule or a policy from route a\.test\/admin, so more clients may get access$/,
  );
  t.deepEqual(warnings(spec(""), spec(ADMIN)), []);
});
