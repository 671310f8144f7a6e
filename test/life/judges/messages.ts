/** Holds the notifications against the faults that the test has caused. This module is pure. */
import { clock, type Fault, type Notice } from "../record.js";

/** A message may be on its way when its fault ends, and that of a rollback waits for a minute. */
const LATE_MS = 90_000;

const firing = (notices: readonly Notice[]) => notices.filter(({ status }) => status === "firing");

function describe({ arrivedMs, kind, subject, summary, cause }: Notice): string {
  return `${clock(arrivedMs)} ${kind} of ${subject.name}: ${summary}: ${cause}`;
}

export function messagesWithoutFault(notices: readonly Notice[], faults: readonly Fault[]): readonly string[] {
  const explains = ({ subjects, fromMs, toMs }: Fault, { subject, arrivedMs }: Notice) =>
    subjects.includes(subject.name) && fromMs < arrivedMs && arrivedMs < toMs + LATE_MS;
  return firing(notices)
    .filter((notice) => !faults.some((fault) => explains(fault, notice)))
    .map(describe);
}

/** The message must name the cause, and come while the fault lasts. */
export function faultsWithoutMessage(notices: readonly Notice[], faults: readonly Fault[]): readonly string[] {
  const names = ({ subject, arrivedMs }: Notice, { subjects, fromMs, toMs }: Fault) =>
    subject.name === subjects[0] && fromMs < arrivedMs && arrivedMs < toMs;
  return faults
    .filter((fault) => fault.isLasting && !firing(notices).some((notice) => names(notice, fault)))
    .map(({ fromMs, what, subjects }) => `${clock(fromMs)} ${what}: ${subjects[0]}`);
}

/** Describes the errors whose end was never sent. Some warnings have no end. */
export function unresolvedErrors(notices: readonly Notice[]): readonly string[] {
  const ends = (later: Notice, id: string) => later.status === "resolved" && later.ids.includes(id);
  return notices
    .filter(({ status, severity, ids }, at) => {
      const hasEnded = ids.every((id) => notices.slice(at).some((later) => ends(later, id)));
      return status === "firing" && severity === "error" && !hasEnded;
    })
    .map(describe);
}
