/** Tests the translation of requests to the engine and of its messages. */
import test from "ava";
import type { ContainerDetails, EngineEvent } from "../../../src/agent/engine/engine-types.js";
import { causeFromEvents, causeWithoutEvents } from "../../../src/agent/engine/termination-cause.js";
import { pullFailure } from "../../../src/agent/images/pull-failure.js";
import { startFailure } from "../../../src/agent/runtime/docker/container-exit.js";
import { isUnhealthy } from "../../../src/agent/runtime/docker/container-health.js";
import { engineMount } from "../../../src/agent/runtime/docker/container-mounts.js";
import { Mount, Mount_Type as Type } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { IMAGE_VOLUME_DRIVER } from "../../../src/model/labels/spec-labels.js";

test("the cause of a failed container start is extracted from the engine's message", (t) => {
  const said =
    'OCI runtime create failed: container_linux.go:380: starting container process caused: exec: "foo": executable file not found in $PATH: unknown';
  t.is(startFailure(said), 'exec: "foo": executable file not found in $PATH');
});

const RESOLVE = 'failed to resolve reference "r.example/a:9"';
const HEAD = `${RESOLVE}: unexpected status from HEAD request to https://r.example/v2/a/manifests/9`;
const PULLS: readonly (readonly [said: string, told: RegExp])[] = [
  [
    'Get "https://r.example/v2/a/manifests/1": no basic auth credentials',
    /registry access denied \(no basic auth credentials\); .*--with-registry-auth/,
  ],
  [
    "pull access denied for a, repository does not exist or may require 'docker login': denied: requested access to the resource is denied",
    /registry access denied \(pull access denied for a\); check the image name; .*run "docker login", then/,
  ],
  [
    "manifest for a:9 not found: manifest unknown: manifest unknown",
    /has no such image; check the image's name and tag$/,
  ],
  [
    "no matching manifest for linux/amd64 in the manifest list entries",
    /not available for this node's platform linux\/amd64; build the image/,
  ],
  [
    'Get "https://10.0.0.5:5000/v2/": http: server gave HTTP response to HTTPS client',
    /does not use TLS; add the registry and 127\.0\.0\.0\/8 to "insecure-registries"/,
  ],
  [
    "write /var/lib/docker/tmp/GetImageBlob1: no space left on device",
    /: no space left on device; .*run "docker image prune/,
  ],
  [
    'Get "https://registry-1.docker.io/v2/": dial tcp: lookup registry-1.docker.io: no such host',
    /cannot be reached from this node \(dial tcp: lookup registry-1.docker.io: no such host\)$/,
  ],
  [
    "toomanyrequests: You have reached your pull rate limit.",
    /pulled: registry rate limit reached \(toomanyrequests: You have reached/,
  ],
  [
    "unauthorized: authentication required",
    /access denied \(unauthorized: authentication required\); .*run "docker login"/,
  ],
  [
    "received unexpected HTTP status: 503 Service Unavailable",
    /its registry returned an error \(503 Service Unavailable\)$/,
  ],
  [
    'Get "https://r.example/v2/": x509: certificate signed by unknown authority',
    /does not trust the registry \(x509: certificate signed by unknown authority\); .*certs\.d/,
  ],
  // The remaining messages are those of the containerd image store.
  [`${HEAD}: 401 Unauthorized`, /registry access denied \(401 Unauthorized\); .*run "docker login"/],
  [`unknown: ${HEAD}: 403 Forbidden`, /registry access denied \(403 Forbidden\); .*run "docker login"/],
  [`unknown: ${HEAD}: 429 Too Many Requests`, /rate limit reached \(.*\); wait/],
  [`unknown: ${HEAD}: 503 Service Unavailable`, /its registry returned an error \(503 Service Unavailable\)$/],
  [
    `${RESOLVE}: pull access denied, repository does not exist or may require authorization: authorization failed: no basic auth credentials`,
    /registry access denied \(no basic auth credentials\); .*run "docker login"/,
  ],
  [
    `error from registry: ${RESOLVE}: failed to authorize: failed to fetch anonymous token: unexpected status from GET request to https://r.example/token: 401 Unauthorized`,
    /registry access denied \(401 Unauthorized\); .*run "docker login"/,
  ],
  ["error from registry: denied\ndenied", /registry access denied \(denied denied\); .*run "docker login"/],
  [`${RESOLVE}: r.example/a:9: not found`, /has no such image/],
  ['failed to resolve reference "r.example/unauthorized:9": r.example/unauthorized:9: not found', /has no such image/],
  ["no match for platform in manifest: not found", /not available for this node's platform; build the image/],
  [
    "no matching manifest for linux/amd64 in the manifest list entries: no match for platform in manifest: not found",
    /not available for this node's platform linux\/amd64; build the image/,
  ],
];
for (const [said, told] of PULLS) {
  test(`an image that cannot be pulled: ${JSON.stringify(said)}`, (t) => {
    const text = pullFailure("a:9", said);
    t.regex(text, told);
    t.regex(text, /^image a:9 cannot be pulled: /);
  });
}

test("an image volume becomes an image mount, with its subpath", (t) => {
  const volumeOptions = { subpath: "etc", driverConfig: { name: IMAGE_VOLUME_DRIVER } };
  const mount = Mount.fromPartial({ type: Type.VOLUME, source: "a:1", target: "/a", volumeOptions });
  t.deepEqual(engineMount(mount), { Type: "image", Source: "a:1", Target: "/a", ImageOptions: { Subpath: "etc" } });
});

const HEALTH: readonly (readonly [
  what: string,
  status: string,
  failures: number,
  retries: number,
  expected: boolean,
])[] = [
  ["as many failures as it may have", "unhealthy", 2, 2, true],
  ["three, where nobody says how many", "unhealthy", 3, 0, true],
  ["paused, stopped or killed: nobody checks it", "unhealthy", 0, 2, false],
  ["paused, stopped or killed after a failure", "unhealthy", 1, 2, false],
  ["failures while it comes up", "starting", 5, 2, false],
];
for (const [what, Status, FailingStreak, Retries, expected] of HEALTH) {
  test(`a container is ${expected ? "" : "not "}unhealthy: ${what}`, (t) => {
    const details = { State: { Health: { Status, FailingStreak } }, Config: { Healthcheck: { Retries } } };
    t.is(isUnhealthy(details as unknown as ContainerDetails), expected);
  });
}

const event = (Action: string, atMs: number, signal?: string): EngineEvent => ({
  Type: "container",
  Action,
  Actor: { ID: "one", Attributes: signal === undefined ? {} : { signal } },
  timeNano: atMs * 1e6,
});

test("the termination cause is derived from the engine's events", (t) => {
  const end = event("die", 2000);
  t.is(causeFromEvents([end], 0), "itself");
  t.is(causeFromEvents([event("kill", 1000, "1"), end], 0), "itself", "told to read its configuration again");
  t.is(causeFromEvents([event("kill", 1000, "15"), end], 0), "somebody");
  t.is(causeFromEvents([event("kill", 1000, "3"), end], 0), "itself");
  t.is(causeFromEvents([event("kill", 1000, "2"), end], 0), "somebody");
  const hungUp = { ...end, Actor: { ID: "one", Attributes: { exitCode: "129" } } };
  t.is(causeFromEvents([event("kill", 1000, "1"), hungUp], 0), "somebody", "it has died of the signal");
  t.is(causeFromEvents([event("kill", 1000, "3"), end], 0, "SIGQUIT"), "somebody");
  t.is(causeFromEvents([event("kill", 1000, "15"), end], 3000), "engine", "before the engine answered again");
  t.is(causeFromEvents([event("kill", 1000, "15"), end], 1001), "engine", "told before, and ended later");
});

test("the termination cause is inferred when the engine has no event for it", (t) => {
  const ended = (StartedAt: string, FinishedAt: string) => ({ State: { StartedAt, FinishedAt } }) as ContainerDetails;
  const nine = "2026-01-01T09:00:00Z";
  const ten = "2026-01-01T10:00:00Z";
  const eleven = "2026-01-01T11:00:00Z";
  const many = Array.from({ length: 256 }, () => event("exec_die", Date.parse(eleven)));
  t.is(
    causeWithoutEvents(ended(nine, eleven), [], true, Date.parse(ten)),
    "host",
    "it ran before the host was started",
  );
  t.is(
    causeWithoutEvents(ended(ten, eleven), [], true, Date.parse(nine)),
    "itself",
    "the engine lets containers run on",
  );
  t.is(causeWithoutEvents(ended(nine, ten), [], false, 0), "engine");
  t.is(causeWithoutEvents(ended(nine, ten), many, false, 0), "itself", "the engine has forgotten its end");
});
