/** Tests the registry of labels, and what is said of labels that do not fit it. */

import test from "ava";
import { LABEL_NAMES_FILE, labelNamesSource } from "../../scripts/manual/label-reference.js";
import { labelRegistry } from "../../src/manager/control/validation/service-labels.js";
import { FEATURES } from "../../src/manager/features.js";
import { httpRoutingOf } from "../../src/model/ingress/http-routes.js";
import { type LabelPlace, oneOf, serviceLabel } from "../../src/model/labels/label.js";
import { clientRefusals, labelFaults, type PlacedLabel } from "../../src/model/labels/label-faults.js";
import { projectFiles, sourceText } from "../sources.js";

const LABELS = labelRegistry(FEATURES);

test("the clients' table of labels is up to date", (t) => {
  t.is(sourceText(LABEL_NAMES_FILE), labelNamesSource(LABELS), `${LABEL_NAMES_FILE} is stale: run "npm run docs"`);
});

test("each label is declared once, and those of users are described", (t) => {
  t.is(new Set(LABELS.map(({ name }) => name)).size, LABELS.length);
  const bare = LABELS.filter(({ isInternal, description, form }) => !isInternal && !(description && form));
  t.deepEqual(bare, []);
});

test("every constant that names a label of a specification is in the registry", (t) => {
  const notOfSpecifications = /^src\/(agent\/|model\/labels\/(node-labels|task-label)\.ts)/;
  const names = projectFiles()
    .filter((path) => /^src\/.*\.ts$/.test(path) && !notOfSpecifications.test(path))
    .flatMap((path) => [...sourceText(path).matchAll(/_LABEL = "((?:com\.)?tswarm\.[^"]+)"/g)].map(([, name]) => name));
  const unknown = names.filter((name) => !LABELS.some((label) => label.name === name));
  t.deepEqual(unknown, ["com.tswarm.node"], "only the agent sets this one, on the engine's containers");
});

const ON_SERVICE = "on the service \\(--label, or deploy.labels in Compose\\)";
const ON_CONTAINER = "on the container \\(--container-label, or labels outside of deploy in Compose\\)";

const WRONG_NAMES: readonly (readonly [LabelPlace, name: string, "warned" | "refused", ending: string])[] = [
  ["container", "tswarm.backup.schedule", "refused", `has no effect on a container; set it ${ON_SERVICE}`],
  ["container", "tswarm.pre-start", "refused", ON_SERVICE],
  ["container", "tswarm.schedule", "refused", ON_SERVICE],
  ["mount", "tswarm.at-most-one", "refused", `has no effect on a mount; set it ${ON_SERVICE}`],
  ["volume", "tswarm.backup.schedule", "refused", ON_SERVICE],
  ["network", "tswarm.http.host", "refused", ON_SERVICE],
  ["node", "tswarm.placement.strategy", "refused", ON_SERVICE],
  ["service", "com.tswarm.privileged", "refused", ON_CONTAINER],
  ["service", "tswarm.load-balancer", "refused", "set it on the cluster"],
  ["service", "tswarm.pre_start", "warned", "is unknown; did you mean tswarm.pre-start\\?"],
  ["service", "tswarm.at-most-once", "warned", "did you mean tswarm.at-most-one\\?"],
  ["service", "com.tswarm.backup.schedule", "warned", "did you mean tswarm.backup.schedule\\?"],
  ["service", "io.tswarm.schedule", "warned", "did you mean tswarm.schedule\\?"],
  ["service", "TSWARM_DRAIN_TIMEOUT", "warned", "did you mean tswarm.drain-timeout\\?"],
  ["service", "tswarm.preStart", "warned", "did you mean tswarm.pre-start\\?"],
  ["service", "tswram.schedule", "warned", "did you mean tswarm.schedule\\?"],
  ["service", "tswarm.scheduel", "warned", "did you mean tswarm.schedule\\?"],
  ["service", "tswarm.progress-deadline", "warned", "did you mean tswarm.update.progress-deadline\\?"],
  ["service", "tswarm.privileged", "warned", `did you mean com.tswarm.privileged ${ON_CONTAINER}\\?`],
  ["container", "tswarm.pre_start", "warned", `did you mean tswarm.pre-start ${ON_SERVICE}\\?`],
  ["container", "tswarm.http.hosts", "warned", `did you mean tswarm.http.host ${ON_SERVICE}\\?`],
  ["mount", "tswarm.volume-scope", "warned", "did you mean tswarm.volume.scope\\?"],
  [
    "secret",
    "tswarm.colour",
    "warned",
    "is unknown; use one of the labels that tswarm's manual lists in docs/labels.md",
  ],
  ["service", "tswarm.a\nb", "warned", "^label tswarm.a\\\\nb is unknown; .*"],
  ["service", "tswarm.http.hosts", "refused", "did you mean tswarm.http.host\\?"],
  ["service", "tswarm.schedule.cron", "refused", "use tswarm.schedule, .*"],
  ["mount", "tswarm.backup.cron", "refused", "use tswarm.backup.schedule, .*"],
  ["service", "tswarm.publish", "refused", "use tswarm.publish-on"],
  ["service", "tswarm_publish_on", "refused", "did you mean tswarm.publish-on\\?"],
  ["service", "tswarm.pubilsh-on", "refused", "did you mean tswarm.publish-on\\?"],
  ["container", "tswarm.publish-on", "refused", ON_SERVICE],
  ["network", "tswarm.publish-on", "refused", ON_SERVICE],
  ["service", "com.tswarm.docker-socket.read-only", "refused", ON_CONTAINER],
  ["mount", "com.tswarm.docker-socket.read-only", "refused", ON_CONTAINER],
  ["container", "tswarm.docker-socket.readonly", "refused", "did you mean com.tswarm.docker-socket.read-only\\?"],
  ["service", "tswarm.ports.allow-from", "refused", "did you mean tswarm.allow-from\\?"],
  ["service", "tswarm.network.allow_to", "refused", "did you mean tswarm.allow-to\\?"],
  ["service", "tswarm.ports.publish-on", "refused", "did you mean tswarm.publish-on\\?"],
  ["service", "tswarm.ingress.basicauth", "refused", "did you mean tswarm.http.basic-auth\\?"],
  ["container", "tswarm.ports.allow-from", "refused", `did you mean tswarm.allow-from ${ON_SERVICE}\\?`],
  ...["deny-from", "deny-to", "denyFrom", "block-from", "ports.allow", "ip-whitelist", "firewall"].map(
    (rest) => ["service", `tswarm.${rest}`, "refused", "allowed destinations in tswarm.allow-to"] as const,
  ),
  ["container", "TSWARM_DENY_FROM", "refused", "allowed destinations in tswarm.allow-to"],
  ["service", "tswarm.rehearsal.alow", "warned", "did you mean tswarm.rehearsal.allow\\?"],
  ["service", "tswarm.restart.policy", "warned", "use one of the labels that tswarm's manual lists in docs/labels.md"],
  ["service", "\u00a0\u00a0tswarm.allow-from", "refused", '^label "\\\\u00a0\\\\u00a0tswarm.allow-from" has .*'],
  ["service", "tswarm.allow\u2011to", "refused", '^label "tswarm.allow\\\\u2011to" has .*; write tswarm.allow-to'],
  ["service", "\u{e0020}tswarm.allow-to", "refused", '^label "\\\\udb40\\\\udc20tswarm.*'],
  ["service", "-\u00a0tswarm.allow-to", "refused", "write tswarm.allow-to"],
  ["service", "“tswarm.http.routes.api.allow", "refused", "write tswarm.http.routes.api.allow"],
  ["container", "“tswarm.publish-on”", "refused", `write tswarm.publish-on, and set it ${ON_SERVICE}`],
  ["service", "\u00a0tswarm.allow_from", "refused", "did you mean tswarm.allow-from\\?"],
  ["service", "\u00a0tswarm.deny-from", "refused", "allowed destinations in tswarm.allow-to"],
  ["service", "\u00a0tswarm.backup.schedule", "warned", "write tswarm.backup.schedule"],
  ["service", "tswarm.http.host\u00a0", "refused", "write tswarm.http.host"],
  ["service", "\u00a0traefik.http.routers.a.middlewares", "refused", "write traefik.http.routers.a.middlewares"],
  ["service", "traefik.http.routers.a\u200b.middlewares", "refused", "write traefik.http.routers.a.middlewares"],
  ["container", "“traefik.http.middlewares.a.ipAllowList.sourceRange", "refused", "write traefik.*sourceRange"],
];

for (const [place, name, outcome, ending] of WRONG_NAMES) {
  test(`${JSON.stringify(name)} on a ${place} is ${outcome}, unless it is stored already`, (t) => {
    const labels: readonly PlacedLabel[] = [[place, name, "true"]];
    const faults = labelFaults(labels);
    t.deepEqual(
      faults.map(({ isRefused }) => (isRefused ? "refused" : "warned")),
      [outcome],
    );
    t.regex(faults[0]!.text, new RegExp(`${ending}$`));
    t.deepEqual(labelFaults(labels, [], LABELS), faults, "the manager and the clients agree");
    t.deepEqual(labelFaults(labels, labels, LABELS), []);
  });
}

test("nothing is said of labels in their places, nor of those of other programs", (t) => {
  const ours = LABELS.flatMap(({ name, places }) => places.map((place): PlacedLabel => [place, name, ""]));
  const others = [
    "swarm.cronjob.schedule",
    "swarm.autoscaler",
    "com.docker.swarm.task.id",
    "traefik.http.routers.a.rule",
    "swarmpit.service.deployment.autoredeploy",
    "traefik.http.routers.my app.middlewares",
    "\u00a0traefik.http.routers.a.rule",
    "swarm.deny-from",
    "“my label”",
    "backup.schedule",
    "tswarm",
    "tswarm-test",
    "constructor",
    "",
  ].map((name): PlacedLabel => ["service", name, ""]);
  t.deepEqual(labelFaults([...ours, ...others, ["cluster", "tswarm.client.alice", ""]]), []);
});

test("a copy of a label on the container is harmless while the service has the same", (t) => {
  const copy: PlacedLabel = ["container", "tswarm.schedule", "@daily"];
  const both: readonly PlacedLabel[] = [copy, ["service", "tswarm.schedule", "@daily"]];
  t.deepEqual(labelFaults(both), []);
  t.is(labelFaults([copy, ["service", "tswarm.schedule", "@hourly"]]).length, 1);
  t.is(labelFaults([copy], both).length, 1, "the change that removes the service's label is refused");
});

test("a switch takes no word that could be read as its opposite", (t) => {
  const switches = LABELS.filter(({ form, parse }) => form === "true or false" && parse);
  t.true(switches.length >= 4);
  for (const { name, places } of switches) {
    const text = `label ${name}: "no" is not true or false`;
    t.deepEqual(labelFaults([[places[0]!, name, "no"]], [], LABELS), [{ text, isRefused: true }]);
  }
});

test("a label is checked by its declaration alone", (t) => {
  const known = [serviceLabel("tswarm.colour", "its colour", oneOf("red", "green", "blue"))];
  const textsOf = (...label: PlacedLabel): string[] => labelFaults([label], [], known).map(({ text }) => text);
  t.deepEqual(textsOf("service", "tswarm.colour", "red"), []);
  t.deepEqual(textsOf("service", "tswarm.colour", "pink"), ['label tswarm.colour: "pink" is not red, green or blue']);
  t.deepEqual(textsOf("service", "tswarm.color", "red"), [
    "label tswarm.color is unknown; did you mean tswarm.colour?",
  ]);
});

test("every label that restricts access is refused with odd characters anywhere in its name", (t) => {
  const names = LABELS.filter(({ restrictsAccess }) => restrictsAccess).map(({ name }) => name.replace(/\.$/, ".A"));
  const accepted = names.flatMap((name) =>
    [..." \t\u00a0\u00ad\u200b\u200e\u202f\u2060\u3000\u3164\ufe0f\ufeff\"'`´“”„‘’«»"]
      .flatMap((odd) => [odd + name, odd + name + odd, name.replace("swarm", `${odd}swarm`)])
      .flatMap((pasted) => (["service", "container"] as const).map((place): PlacedLabel => [place, pasted, "x"]))
      .filter((label) => clientRefusals([label]).length !== 1 || !labelFaults([label], [], LABELS)[0]?.isRefused),
  );
  t.true(names.length > 10);
  t.deepEqual(accepted, []);
});

test("a client leaves the labels that a later leader may know to that leader", (t) => {
  t.deepEqual(clientRefusals([["service", "tswarm.http.later", "true"]]), []);
});

const NETMASKS: readonly (readonly [name: string, list: string, prefix: string | undefined])[] = [
  ["allow-from", "10.1.0.0 255.255.0.0", "10.1.0.0/16"],
  ["allow-from", "192.0.2.7, 10.1.2.3\u00a0255.255.255.0, 192.0.2.8", "10.1.2.0/24"],
  ["allow-from", "10.1.0.0/255.255.0.0", "10.1.0.0/16"],
  ["allow-from", "10.1.0.0/16 255.255.0.0", "10.1.0.0/16"],
  ["allow-from", "10.1.0.0 netmask 255.255.254.0", "10.1.0.0/23"],
  ["allow-from", "10.1.0.0 0.0.0.255", "10.1.0.0/24"],
  ["allow-from", "192.0.2.7 255.255.255.255", "192.0.2.7/32"],
  ["allow-to", "10.1.0.0 255.255.0.0:53/udp", "10.1.0.0/16:53/udp"],
  ["allow-to", "10.1.0.0:443 255.255.0.0", "10.1.0.0/16:443"],
  ["publish-on", "10.1.0.0 255.255.0.0:80", "10.1.0.0/16:80"],
  ["http.allow", "10.1.0.0,255.255.0.0", "10.1.0.0/16"],
  ["http.allow", "10.1.0.0 255.255.0.0", "10.1.0.0/16"],
  ["http.routes.api.listen", "10.1.0.0, 255.255.0.0", "10.1.0.0/16"],
  ["allow-from", "10.1.0.1 10.1.0.2 128.0.0.0/1 224.0.0.0/4 127.255.255.255", undefined],
  ["allow-to", "10.1.0.1,255.255.255.255 10.1.0.2 255.255.255.255:9/udp", undefined],
  ["http.header.X-Net", "10.1.0.0 255.255.0.0", undefined],
];

for (const [name, list, prefix] of NETMASKS) {
  test(`${name}=${list} ${prefix ? `is refused in favour of ${prefix}` : "has no netmask"}`, (t) => {
    const labels: readonly PlacedLabel[] = [["service", `tswarm.${name}`, list]];
    const advice = clientRefusals(labels).map((text) => text.split("; write ")[1]);
    t.deepEqual(advice, prefix ? [prefix] : []);
    t.deepEqual(labelFaults(labels, [], LABELS), labelFaults(labels));
    t.deepEqual(labelFaults(labels, labels, LABELS), []);
  });
}

test("a stored route whose list has a netmask is still routed", (t) => {
  const labels = { "tswarm.http.host": "a.test", "tswarm.http.port": "80", "tswarm.http.allow": "10.0.0.0,255.0.0.0" };
  t.deepEqual(httpRoutingOf(labels)?.hosts, ["a.test"]);
});
