/** Tests that `up` advises start-first only where that order has an effect. */
import test from "ava";
import { overlapLine, withOverlaps } from "../../src/stacks/project/defaults/overlap.js";
import { loadFiles } from "../stacks/load-text.js";

const ROUTE = { "tswarm.http.host": "shop.test", "tswarm.http.port": "80" };
const FACTS = { isTakenOver: false, networks: [], nodes: [], tasks: [] };
const UPLOADS = { volumes: ["uploads:/uploads"] };
const ONE_WRITER =
  /^web will be down for a moment \(its requests wait for up to 60 s\), because only one task at a time may write to \/uploads$/;
const ADVICE = /to avoid that, set "deploy.update_config.order: start-first"$/;

function web(keys: object, labels: object = {}, order?: string): object {
  return { build: ".", ...keys, deploy: { labels: { ...ROUTE, ...labels }, update_config: order && { order } } };
}

const LINES: Readonly<Record<string, readonly [services: object, line: RegExp]>> = {
  "a volume": [{ web: web(UPLOADS) }, ONE_WRITER],
  "a volume and stop-first": [{ web: web(UPLOADS, {}, "stop-first") }, ONE_WRITER],
  "a volume and start-first": [{ web: web(UPLOADS, {}, "start-first") }, ONE_WRITER],
  "a volume, a device and a pulled image": [
    { web: web({ ...UPLOADS, devices: ["/dev/fuse"], build: undefined, image: "app" }) },
    ONE_WRITER,
  ],
  "a volume that two tasks may write": [{ web: web(UPLOADS, { "tswarm.at-most-one": "false" }) }, ADVICE],
  "at-most-one and stop-first": [
    { web: web({}, { "tswarm.at-most-one": "true" }, "stop-first") },
    /change "tswarm.at-most-one"$/,
  ],
  "a port of the host and stop-first": [
    { web: web({ ports: [{ target: 81, published: 81, mode: "host" }] }, {}, "stop-first") },
    /change "ports: mode"$/,
  ],
  "the host's network": [{ web: web({ network_mode: "host" }) }, /network or LAN$/],
  "a container_name, and a sidecar": [
    { web: web({ container_name: "web" }), log: { image: "log", network_mode: "service:web" } },
    /its sidecar log shares its network$/,
  ],
  "a container_name": [{ web: web({ container_name: "web" }) }, ADVICE],
  "stop-first": [{ web: web({}, {}, "stop-first") }, ADVICE],
};

for (const [title, [services, line]] of Object.entries(LINES)) {
  test(`start-first is ${line === ADVICE ? "" : "not "}advised for a routed service with ${title}`, (t) => {
    const files = { "compose.yaml": JSON.stringify({ services, volumes: { uploads: {} } }) };
    const stack = withOverlaps(loadFiles(files, { readsBuilds: true, meaning: "compose" }), FACTS);
    t.regex(overlapLine(stack.services.find(({ name }) => name === "web")!, stack, FACTS, 1)!, line);
  });
}
