/** Declares the labels that belong to no feature. */

import { containerLabel, internalLabel, type Label, oneOf, serviceLabel } from "../../../model/labels/label.js";
import * as names from "../../../model/labels/spec-labels.js";
import { VERSION_LABEL } from "../../../model/labels/stack-labels.js";
import { INGRESS_LENGTH_LABEL } from "../../../model/network/address.js";
import * as traffic from "../../../model/network/service-traffic.js";
import { PUBLIC_ADDRESS } from "../../../model/network/visitor-address.js";
import { GRACE_PERIOD } from "../../../model/nodes/certificate-grace.js";
import { parseSwitch, SSH_PORT_TAKEN_LABEL } from "../../../model/ports/ssh-port.js";
import { STOPPED_LABEL } from "../../../model/stacks/handover-stop.js";
import { parseProgressDeadline } from "../../../model/updates/progress-deadline.js";
import { HOLD_LABEL } from "../../../model/volumes/migration-hold.js";

export const CORE_LABELS: readonly Label[] = [
  serviceLabel(names.PROGRESS_DEADLINE_LABEL, "how long an update may go without progress; by default 10m", {
    form: "a duration such as 90s or 1h30m, or 0 for none",
    parse: (text) => parseProgressDeadline(text) !== undefined,
  }),
  serviceLabel(names.STRATEGY_LABEL, "how a node is chosen among those that fit; by default spread", {
    ...oneOf("spread", "binpack"),
    places: ["service", "cluster"],
  }),
  serviceLabel(names.REBALANCE_LABEL, "auto spreads tasks again when nodes become available", oneOf("auto", "off")),
  serviceLabel(traffic.DRAIN_TIMEOUT_LABEL, "how long the connections of a stopping task may finish; by default 15s", {
    form: traffic.DRAIN_TIMEOUT_FORM,
    parse: (text) => traffic.parseDrainTimeout(text) !== undefined,
  }),
  serviceLabel(traffic.DNS_STARTING_TASKS_LABEL, "lists tasks in DNS before they are healthy", oneOf("true", "false")),
  serviceLabel(SSH_PORT_TAKEN_LABEL, "lets the service publish the port of sshd", {
    form: "yes or no",
    parse: (text) => parseSwitch(text) !== undefined,
  }),
  containerLabel(names.PRIVILEGED_LABEL, "gives it all capabilities and devices of the host", "true or false"),
  containerLabel(
    names.DEVICES_LABEL,
    "the host's devices that it gets",
    "a list such as /dev/fuse,/dev/sda:/dev/xvda:r",
  ),
  containerLabel(names.GPUS_LABEL, "the GPUs that it gets", "all, a number, or device=ID,ID"),
  containerLabel(names.SYSTEM_PATHS_LABEL, "lifts the masks from its /proc and /sys", oneOf("unconfined")),
  GRACE_PERIOD,
  PUBLIC_ADDRESS,
  ...[names.PLATFORMS_LABEL, HOLD_LABEL, STOPPED_LABEL, "com.tswarm.wide-integers"].map((name) =>
    internalLabel(name, "service"),
  ),
  ...["tswarm.client.", "tswarm.dashboard-token."].map((prefix) => internalLabel(prefix, "cluster")),
  internalLabel(INGRESS_LENGTH_LABEL, "cluster"),
  internalLabel(VERSION_LABEL, "secret", "config"),
];
