/** Tests what the agent reads from an engine's description. */
import test from "ava";
import { bindMount } from "../../../../src/agent/engine/container-files.js";
import { defaultRuntime } from "../../../../src/agent/runtime/docker/default-runtime.js";
import { containerRoot, labelledMounts } from "../../../../src/agent/runtime/docker/engine-confinement.js";
import { isSameFailure } from "../../../../src/agent/runtime/docker/engine-problems.js";
import { Mount, Mount_Type as MountType } from "../../../../src/api/generated/docker/swarmkit/v1/types.js";

const Runtimes = {
  runc: { path: "runc" },
  tswarm: { path: "/state/runtime/tswarm" },
  alias: { path: "/state/runtime/tswarm" },
  runsc: { path: "/usr/bin/runsc", runtimeArgs: ["--network host", "--debug"] },
  kata: {},
};

for (const [DefaultRuntime, command] of [
  ["runc", ["runc"]],
  ["tswarm", ["runc"]],
  ["alias", ["runc"]],
  ["runsc", ["/usr/bin/runsc", "--network", "host", "--debug"]],
  ["kata", undefined],
  ["io.containerd.runsc.v1", undefined],
] as const) {
  test(`the default runtime ${DefaultRuntime} is ${command?.[0] ?? "a shim"}`, (t) => {
    const found = defaultRuntime({ ServerVersion: "29.0.0", Runtimes, DefaultRuntime });
    t.deepEqual("command" in found ? found.command : undefined, command);
  });
}

test("a failure that names other processes and containers is no news", (t) => {
  const failure = (pid: number, id: string, cause: string) => `/proc/${pid}/ns/net of ${id.repeat(64)}: ${cause}`;
  t.true(isSameFailure(failure(7, "a", "denied"), failure(812, "b", "denied")));
  t.false(isSameFailure(failure(7, "a", "denied"), failure(7, "a", "no space")));
});

test("the engine's folder tells the ids of a container's root, but only with user namespaces", (t) => {
  const info = { ServerVersion: "29.0.0", DockerRootDir: "/var/lib/docker/231072.165536" };
  t.deepEqual(containerRoot({ ...info, SecurityOptions: ["name=userns"] }), { uid: 231072, gid: 165536 });
  t.deepEqual(containerRoot({ ...info, SecurityOptions: ["name=cgroupns"] }), { uid: 0, gid: 0 });
});

test("with SELinux, volumes of the node's own folder get a shared label, and bind mounts of the service none", (t) => {
  const bind = Mount.fromPartial({ type: MountType.BIND, source: "/home", target: "/home" });
  const volume = Mount.fromPartial({ type: MountType.VOLUME, source: "data", target: "/data" });
  const own = { ...volume, type: MountType.BIND, source: "/state/volumes/data/_data" };
  t.deepEqual(labelledMounts([bindMount("/run/key", "/key", true)], [bind, volume], [bind, own]), {
    binds: ["/run/key:/key:ro,Z", "/state/volumes/data/_data:/data:rw,z"],
    mounts: [bind],
  });
});
