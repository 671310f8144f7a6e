import test from "ava";
import type { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Certificate } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { migrationStatus, statusText } from "../../src/cli/migrate/status-text.js";
import { readinessFindings } from "../../src/migrate/check/readiness.js";
import type { MigrationRecord } from "../../src/migrate/move/move-folder.js";
import { HOLD_LABEL } from "../../src/model/volumes/migration-hold.js";
import { makeCsr } from "../../src/security/pki/csr.js";
import { host, lines, survey, TSWARM_HOSTS, volume } from "./surveys.js";

const ON_A = { side: "docker", nodeId: "a", record: undefined, engineInfo: { Name: "a" } } as const;
const HELD = { mounts: [volume("db")], on: ["b"], labels: { [HOLD_LABEL]: "b" }, constraints: ["node.id==b"] };
const MIXED = survey(
  [HELD, { name: "new", mounts: [volume("new")], on: ["c"] }],
  ["a leader", "b manager", "c tswarm"],
);

test("the status shows the hosts, the holds and the next command", (t) => {
  const expected = `HOSTNAME   RUNS     ROLE      STATUS   AVAILABILITY
a *        Docker   Leader    Ready    Active
b          Docker   Manager   Ready    Active
c          tswarm   Worker    Ready    Active

Held by a constraint on the host of their volumes: db on b.

Not held on the host of their volumes, because they were created or deployed
after the last move: new on c. Docker could start these services on a host
without their volumes, until the move of the next host adds the constraint.

1 of 3 hosts runs tswarm. Next: run "tsctl migrate host" on b.
`;
  t.is(statusText(migrationStatus(ON_A, MIXED, "tswarm"), 0), expected);
  t.regex(statusText(migrationStatus(ON_A, MIXED, "docker"), 0), /Next: run "tsctl migrate back" on c\.\n$/);
  t.regex(statusText(migrationStatus(ON_A, survey([], TSWARM_HOSTS), "tswarm"), 0), /\nAll hosts run tswarm\.\n$/);
});

test("a host that is between the sides says how to go on", (t) => {
  const record = { goal: "tswarm", nodeId: "a", step: "enter" } as MigrationRecord;
  const status = migrationStatus({ ...ON_A, side: undefined, nodeId: "", record }, undefined, "tswarm");
  t.deepEqual(status.thisHost, { hostname: "a", nodeId: "a", side: null, move: { goal: "tswarm", step: "enter" } });
  t.regex(
    statusText(status, 0).replaceAll("\n", " "),
    /To continue the move, run "tsctl migrate host"\. To reverse the move, run "tsctl migrate back"/,
  );
});

test("the move of another host is shown, and keeps this one from beginning", (t) => {
  const csr = Buffer.from(makeCsr({ commonName: "tsctl migrate b" }).csrPem);
  const temporary: Node = { ...host("x manager unregistered"), certificate: Certificate.fromPartial({ csr }) };
  const cluster = { ...MIXED, nodes: [...MIXED.nodes, temporary] };
  const text = statusText(migrationStatus(ON_A, cluster, "tswarm"), 0);
  t.regex(text, /The move of b has not ended/);
  t.notRegex(text, /Next/);
  t.regex(lines(readinessFindings(cluster, cluster.nodes[0], "tswarm")), /^refusal host b: .*node rm --force x"$/);
  t.deepEqual(readinessFindings(cluster, cluster.nodes[1], "tswarm"), []);
});

test("once all hosts are back, the status names what remains, and the commands that remove it", (t) => {
  const labels = { "tswarm.docker-socket-default": "tswarm", "tswarm.volume.scope": "per-node" };
  const web = { name: "web", labels, container: { labels: { "com.tswarm.image-ids": "{}" } } };
  const text = (hosts?: string[]) =>
    statusText(migrationStatus(ON_A, survey([web, HELD, { name: "plain" }], hosts), "docker"), 0);
  const expected = `These services still have constraints or labels that tswarm has added. Docker
ignores the labels. A constraint keeps a service on the host that has its
volume. Without the constraint, Docker may start the service elsewhere with an
empty volume. Removing a container label restarts the tasks. To remove the
constraints and labels, run on a manager:

  docker service update db \\
    --constraint-rm node.id==b \\
    --label-rm tswarm.migration.hold

  docker service update web \\
    --label-rm tswarm.docker-socket-default \\
    --container-label-rm com.tswarm.image-ids
`;
  t.is(text().split("All hosts run Docker.\n\n")[1], expected);
  t.notRegex(text(["a leader", "b tswarm"]), /docker service update/);
});
