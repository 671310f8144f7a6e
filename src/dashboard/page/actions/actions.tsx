/** Lets the screens start an action, and reports its result. A viewer gets no buttons. */
import { type ComponentChildren, createContext } from "preact";
import { useContext, useEffect, useLayoutEffect, useState } from "preact/hooks";
import { Notice } from "../components/layout.js";
import { Message } from "../components/message.js";
import { useSession } from "../live.js";
import { type Draft, type Outcome, PlanDialog } from "./plan-dialog.js";

const REPORT_MS = 6000;

const Start = createContext<(draft: Draft) => void>(() => undefined);

/** @param subject what the screen shows; a dialog does not outlast it */
export function Actions({ subject, children }: { readonly subject: string; readonly children: ComponentChildren }) {
  const [draft, setDraft] = useState<Draft>();
  const [outcome, setOutcome] = useState<Outcome>();
  useLayoutEffect(() => setDraft(undefined), [subject]);
  useEffect(() => {
    // Warnings stay until they are dismissed.
    if (outcome?.warnings.length !== 0) return undefined;
    const timer = setTimeout(() => setOutcome(undefined), REPORT_MS);
    return () => clearTimeout(timer);
  }, [outcome]);
  return (
    <Start.Provider value={setDraft}>
      {children}
      {draft && <PlanDialog draft={draft} onApplied={setOutcome} onClosed={() => setDraft(undefined)} />}
      {outcome && (
        <div class="toast">
          <Notice tone={outcome.warnings.length > 0 ? "warning" : "ok"}>
            <p>
              <strong>Applied:</strong> {outcome.title}
            </p>
            {outcome.warnings.map((warning) => (
              <Message key={warning} text={warning} />
            ))}
            {outcome.warnings.length > 0 && (
              <button type="button" class="button" onClick={() => setOutcome(undefined)}>
                Dismiss
              </button>
            )}
          </Notice>
        </div>
      )}
    </Start.Provider>
  );
}

/** A button that opens the dialog of an action. */
export function ActionButton(draft: Draft) {
  const start = useContext(Start);
  if (useSession()?.role !== "operator") return null;
  return (
    <button type="button" class="button" aria-haspopup="dialog" onClick={() => start(draft)}>
      {draft.verb}
    </button>
  );
}
