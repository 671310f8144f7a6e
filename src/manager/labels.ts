/** The registry: every label that a specification can have in our namespaces. After a change, run `npm run docs`. */
import { BACKUP_LABELS } from "../model/backups/labels.js";
import { SOCKET_LABELS } from "../model/docker-socket.js";
import { HTTP_LABELS } from "../model/http-routes.js";
import type { Label } from "../model/labels/label.js";
import { LOAD_BALANCING_LABELS } from "../model/load-balancing.js";
import { PRE_START_LABELS } from "../model/pre-start.js";
import { PUBLISH_LABELS } from "../model/publish-label.js";
import { SCHEDULE_LABELS } from "../model/schedules/schedule.js";
import { IMAGE_LABELS } from "../model/service-images.js";
import { VOLUME_LABELS } from "../model/volume-use.js";
import { CORE_LABELS } from "./control/validation/core-labels.js";

export const LABELS: readonly Label[] = [
  ...[CORE_LABELS, LOAD_BALANCING_LABELS, PUBLISH_LABELS, HTTP_LABELS, VOLUME_LABELS].flat(),
  ...[BACKUP_LABELS, SCHEDULE_LABELS, PRE_START_LABELS, IMAGE_LABELS, SOCKET_LABELS].flat(),
];
