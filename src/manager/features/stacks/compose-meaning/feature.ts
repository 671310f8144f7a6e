/** Guards the stacks of `tsctl up`, whose files have Compose's meaning rather than that of `docker stack deploy`. */

import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { MEANING_OF_UP } from "../../../../model/docker/docker-limits.js";
import { internalLabel } from "../../../../model/labels/label.js";
import { CONTAINER_NAME_LABEL, EXPOSED_LABEL } from "../../../../model/stacks/compose-labels.js";
import {
  BY_HAND_LABEL,
  DEFAULTS_LABEL,
  hasComposeMeaning,
  MEANING_LABEL,
  NO_RESTART_LABEL,
  OVERRIDES_LABEL,
  RECORDED_DEFAULTS_LABEL,
  VARIABLES_LABEL,
} from "../../../../model/stacks/compose-meaning.js";
import {
  COMPOSE_FILES_LABEL,
  PATHS_LABEL,
  PULLS_LABEL,
  REPLICA_VOLUMES_LABEL,
  VARIABLE_NAMES_LABEL,
} from "../../../../model/stacks/former-record-labels.js";
import { RECORD_LABEL } from "../../../../model/stacks/record-config.js";
import { TAKEOVER_LABEL } from "../../../../model/stacks/takeover-record.js";
import { isStoppedByUser, USER_STOP_LABEL, withoutStop } from "../../../../model/stacks/user-stop.js";
import { IMAGE_VOLUME_LABEL } from "../../../../model/volumes/image-volumes.js";
import { CHOSEN } from "../../../control/hooks.js";
import type { Feature } from "../../../feature.js";
import { keepMeaning } from "./guard.js";

export const COMPOSE_MEANING: Feature = {
  labels: [
    internalLabel(MEANING_LABEL, "service", "container"),
    internalLabel(VARIABLES_LABEL, "service"),
    internalLabel(BY_HAND_LABEL, "service"),
    internalLabel(OVERRIDES_LABEL, "service"),
    internalLabel(DEFAULTS_LABEL, "service"),
    internalLabel(NO_RESTART_LABEL, "service"),
    internalLabel(CONTAINER_NAME_LABEL, "container"),
    internalLabel(EXPOSED_LABEL, "container"),
    internalLabel(USER_STOP_LABEL, "service"),
    internalLabel(RECORD_LABEL, "config"),
    internalLabel(PATHS_LABEL, "config"),
    internalLabel(VARIABLE_NAMES_LABEL, "config"),
    internalLabel(COMPOSE_FILES_LABEL, "config"),
    internalLabel(PULLS_LABEL, "config"),
    internalLabel(REPLICA_VOLUMES_LABEL, "config"),
    internalLabel(IMAGE_VOLUME_LABEL, "mount", "volume"),
    internalLabel(RECORDED_DEFAULTS_LABEL, "config"),
    internalLabel(TAKEOVER_LABEL, "config"),
  ],
  admission: [
    { paths: CHOSEN, verify: keepMeaning },
    { paths: ["update"], apply: forgetStop },
  ],
  use: {
    byService: ({ spec }) => hasComposeMeaning(spec?.annotations?.labels) && MEANING_OF_UP,
  },
};

/** A service that was scaled up since its stop must not count as stopped when it is scaled to 0 later. */
function forgetStop(service: Service): Service {
  const spec = isStoppedByUser(service.spec) ? service.spec : withoutStop(service.spec!);
  return spec === service.spec ? service : { ...service, spec };
}
