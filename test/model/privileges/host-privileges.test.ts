import test from "ava";
import { DEVICES_LABEL, GPUS_LABEL, PRIVILEGED_LABEL, PULL_LABEL } from "../../../src/model/labels/spec-labels.js";
import { readHostPrivileges, wantedPrivileges } from "../../../src/model/privileges/host-privileges.js";

const device = (hostPath: string, containerPath = hostPath, permissions = "rwm") => ({
  hostPath,
  containerPath,
  permissions,
});

const DEVICES = {
  "/dev/fuse": [device("/dev/fuse")],
  "/dev/sda:r": [device("/dev/sda", "/dev/sda", "r")],
  "/dev/sda:/dev/xvda": [device("/dev/sda", "/dev/xvda")],
  "/dev/sda:/dev/xvda:rw,/dev/fuse": [device("/dev/sda", "/dev/xvda", "rw"), device("/dev/fuse")],
};

const GPUS = {
  all: { count: -1, ids: [] },
  "2": { count: 2, ids: [] },
  "device=0": { count: 0, ids: ["0"] },
  "device=0,GPU-3a": { count: 0, ids: ["0", "GPU-3a"] },
  "GPU-3a": { count: 0, ids: ["GPU-3a"] },
};

const BAD = {
  [PRIVILEGED_LABEL]: ["yes", "1"],
  [DEVICES_LABEL]: ["fuse", "/dev/sda:x", "/dev/sda:rr", "/dev/a:/dev/b:r:w", "/dev/a,", "/dev/../etc", "/dev/a:b:r"],
  [GPUS_LABEL]: ["0", "-1", "device=", "1 2", "device=a,,b"],
  [PULL_LABEL]: ["often"],
};

test("devices and GPUs, as docker's flags write them", (t) => {
  for (const [text, devices] of Object.entries(DEVICES)) {
    t.deepEqual(readHostPrivileges({ [DEVICES_LABEL]: text }), { privileged: false, devices }, text);
  }
  for (const [text, gpus] of Object.entries(GPUS)) {
    t.deepEqual(readHostPrivileges({ [GPUS_LABEL]: text }), { privileged: false, devices: [], gpus }, text);
  }
});

test("a malformed label grants nothing and is named in the error", (t) => {
  for (const [label, texts] of Object.entries(BAD)) {
    for (const text of texts) {
      const rights = readHostPrivileges({ [PRIVILEGED_LABEL]: "true", [label]: text });
      t.true(rights.problem?.startsWith(`label ${label}: ${JSON.stringify(text)} is not `), `${label} ${text}`);
      t.deepEqual(wantedPrivileges(rights), [], text);
    }
  }
});

test("what a node must allow follows from the labels", (t) => {
  const wanted = (labels: Record<string, string>) => wantedPrivileges(readHostPrivileges(labels));
  t.deepEqual(wanted({ [PULL_LABEL]: "never", other: "x" }), []);
  t.deepEqual(wanted({ [PRIVILEGED_LABEL]: "false", [DEVICES_LABEL]: "", [GPUS_LABEL]: "" }), []);
  t.deepEqual(wanted({ [PRIVILEGED_LABEL]: "true", [DEVICES_LABEL]: "/dev/fuse", [GPUS_LABEL]: "all" }), [
    "privileged",
    "devices",
    "gpus",
  ]);
});
