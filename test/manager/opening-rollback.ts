/** What a client sends for a rollback with --allow-opening. */
import { UpdateServiceRequest_Rollback as Rollback } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { choiceMarks } from "../../src/model/updates/rollback-choices.js";

export const OPENING_ROLLBACK = {
  spec: ServiceSpec.fromPartial({ annotations: { labels: choiceMarks({ allowsOpening: true }) } }),
  rollback: Rollback.PREVIOUS,
};
