/** The judge's rule for published ports that had a listener before the release. The module is pure. */
import type { Baseline_Port } from "../../api/generated/tswarm/v1/deployments.js";
import { checkResults } from "../ingress/check-results.js";
import { isSilentAt, portBaseline, publishedTcpPorts } from "../ports/awaited-ports.js";
import type { PortNote } from "../status/task-report.js";
import { progressDeadlineMs } from "../updates/progress-deadline.js";
import type { VersionFacts } from "./facts.js";
import { LIMITS } from "./limits.js";
import type { Fault } from "./verdict.js";

export function listenerFaults({ service, listeners, release }: VersionFacts): readonly Fault[] {
  const first = listeners?.tasks[0]?.task;
  if (!listeners || !first) return [];
  const { tasks, baseline, isFresh } = listeners;
  const deadlineMs = progressDeadlineMs(service);
  return publishedTcpPorts(first).flatMap((published): Fault[] => {
    const port = published.targetPort;
    const before = portBaseline(baseline, service.spec?.annotations?.name ?? "", published);
    // The check of a route says more, and asks for a listener too.
    if (!before || checkResults(first).some((check) => check.port === port)) return [];
    const silent = tasks.filter(({ note }) => isSilentAt(note, port));
    if (silent.length === 0 || (!before.isOnAllTasks && silent.length < tasks.length)) return [];
    const moved = silent.find(({ note }) => hasMoved(note!, port, before));
    return [
      {
        cause: { kind: "port", taskId: (moved ?? silent[0]!).task.id, port },
        key: `${port} ${moved !== undefined}`,
        limitMs: moved ? Math.min(LIMITS.wrongAnswerMs, deadlineMs) : deadlineMs,
        isExcused: release?.excuses.answers,
        isUnconfirmed: !isFresh,
      },
    ];
  });
}

/**
 * Whether a program has started, and listens in another place: at the loopback, or on a port that its predecessor did
 * not have, or on the former one while the port now leads elsewhere. Other ports prove nothing, since a server such as
 * RabbitMQ opens its main one last.
 */
function hasMoved({ listening, loopback }: PortNote, port: number, before: Baseline_Port): boolean {
  const isNew = (name: string): boolean => before.listening.length > 0 && !before.listening.includes(name);
  const tcp = listening.filter((name) => name.endsWith("/tcp"));
  return loopback.includes(`${port}/tcp`) || tcp.some((name) => name === `${before.targetPort}/tcp` || isNew(name));
}
