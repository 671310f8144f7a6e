/** The one table of sources. Snapshots, mirrors, the viewers' form and the list of what is unknown follow from it. */

import type { Answers, ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Target, Unanswered } from "../explain/explanation.js";
import { BACKUPS } from "./backups.js";
import { DEPLOYMENTS } from "./deployments.js";
import { ENCRYPTION } from "./encryption.js";
import { EXPIRING_CLIENTS } from "./expiring-clients.js";
import { FILLED_COPIES } from "./filled-copies.js";
import { IMAGES } from "./images.js";
import { INGRESS } from "./ingress.js";
import { NOTIFICATIONS } from "./notifications.js";
import { OPEN_DATABASES } from "./open-databases.js";
import { PINS } from "./pins.js";
import { PULL_OBSTACLES } from "./pull-obstacles.js";
import { HOLDS } from "./recovery.js";
import { REPORTS } from "./reports.js";
import { SCHEDULES } from "./schedules.js";
import { SILENCES } from "./silences.js";
import { LEADER_TIMEOUT_MS, type Source, type SourceQuestion } from "./source.js";
import { STRATEGY } from "./strategy.js";
import { VARIABLES } from "./variables.js";

export type SourceName = keyof Answers;

const SOURCES = {
  ingress: INGRESS,
  pins: PINS,
  filledCopies: FILLED_COPIES,
  backups: BACKUPS,
  schedules: SCHEDULES,
  deployments: DEPLOYMENTS,
  images: IMAGES,
  pullObstacles: PULL_OBSTACLES,
  notifications: NOTIFICATIONS,
  silences: SILENCES,
  holds: HOLDS,
  variables: VARIABLES,
  strategy: STRATEGY,
  encryption: ENCRYPTION,
  expiringClients: EXPIRING_CLIENTS,
  openDatabases: OPEN_DATABASES,
  reports: REPORTS,
};

type ValueOf<One> = One extends Source<infer Value> ? Value : never;
type AnswersOf<Table> = { readonly [Name in keyof Table]?: ValueOf<Table[Name]> };

declare module "../../operations/snapshot/cluster-snapshot.js" {
  interface Answers extends AnswersOf<typeof SOURCES> {}
}

export const ALL_SOURCES = Object.entries(SOURCES) as readonly (readonly [SourceName, Source<unknown>])[];

/** @param onLate gets the topic of each source that has used up its time without an answer */
export async function askSources(question: SourceQuestion, onLate?: (topic: string) => void): Promise<Answers> {
  // A timer may end a little early by this clock.
  const lateMs = performance.now() + 0.9 * (question.timeoutMs ?? LEADER_TIMEOUT_MS);
  const answers = ALL_SOURCES.map(async ([name, source]) => {
    const answer = await source.ask(question);
    if (answer === undefined && source.topic && performance.now() >= lateMs) onLate?.(source.topic);
    return [name, answer];
  });
  return Object.fromEntries(await Promise.all(answers));
}

export function viewerAnswers(answers: Answers): Answers {
  return Object.fromEntries(
    ALL_SOURCES.map(([name, source]) => [name, answers[name] && source.forViewer(answers[name])]),
  );
}

/** Names what a snapshot lacks because the leader has not answered. @param target undefined for the whole cluster */
export function leaderGaps(snapshot: ClusterSnapshot, target?: Target): readonly Unanswered[] {
  const gaps = ALL_SOURCES.flatMap(([, source]) => source.gap?.(snapshot, target) || []);
  const { lateTopics = [] } = snapshot;
  // Any other gap says already that the leader does not answer.
  if (gaps.length > 0 || lateTopics.length === 0) return gaps;
  return [{ source: "leader", reason: `no answer in time about ${lateTopics.join(", ")}` }];
}
