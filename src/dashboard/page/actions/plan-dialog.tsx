/** Shows the plan of an action, and applies only the plan that is shown. */
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Action, ActionPlan, ApplyRequest, ApplyResponse, PlanChoice } from "../../protocol.js";
import { post, RequestError } from "../api.js";
import { Changes } from "../components/changes.js";
import { Command } from "../components/command.js";
import { Notice } from "../components/layout.js";
import { Failure, Message } from "../components/message.js";
import { capital } from "../format.js";

/** A plan may ask a registry, so it waits for a pause in the typing. */
const PAUSE_MS = 300;
const CONFLICT = 409;

/** An action whose value, if it has one, the user has yet to enter. */
export interface Draft {
  readonly verb: string;
  /** The name of what it changes. */
  readonly object: string;
  readonly field?: { readonly label: string; readonly initial: string; readonly isNumber?: boolean };
  /**
   * @param value that of the field, or of the choice in the plan @returns a sentence instead, where the value makes no
   * action
   */
  action(value: string): Action | string;
}

export interface Outcome extends ApplyResponse {
  readonly title: string;
}

interface PlanDialogProps {
  readonly draft: Draft;
  onApplied(outcome: Outcome): void;
  onClosed(): void;
}

/** Returns the plan of an action, or why there is none; neither while it is being made. @param attempt changes to ask again */
function usePlan(action: Action | string, attempt: number): { readonly plan?: ActionPlan; readonly failure?: string } {
  const key = JSON.stringify([action, attempt]);
  const [answer, setAnswer] = useState<{
    readonly key: string;
    readonly plan?: ActionPlan;
    readonly failure?: string;
  }>();
  const delayMs = useRef(0);
  useEffect(() => {
    let isCurrent = true;
    const ask = async () => {
      const result = await post<ActionPlan>("plan", action).then(
        (plan) => ({ plan }),
        (error: Error) => ({ failure: error.message }),
      );
      if (isCurrent) setAnswer({ key, ...result });
    };
    const timer = typeof action === "string" ? undefined : setTimeout(ask, delayMs.current);
    delayMs.current = PAUSE_MS;
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [key]);
  return answer?.key === key ? answer : {};
}

export function PlanDialog({ draft, onApplied, onClosed }: PlanDialogProps) {
  const { verb, object, field } = draft;
  const dialog = useRef<HTMLDialogElement>(null);
  const [value, setValue] = useState(field?.initial ?? "");
  const [attempt, setAttempt] = useState(0);
  const [refusal, setRefusal] = useState("");
  const [isApplying, setApplying] = useState(false);
  const action = draft.action(value.trim());
  const { plan, failure } = usePlan(action, attempt);
  const [confirmation, setConfirmation] = useState("");
  // The list stays while the plan for another of its options is made, and when there is none.
  const choice = useRef<PlanChoice | undefined>(undefined);
  choice.current = plan?.choice ?? choice.current;
  const isReady =
    plan !== undefined &&
    plan.choice?.chosen !== "" &&
    (plan.confirmation === undefined || plan.confirmation === confirmation.trim());
  useLayoutEffect(() => {
    dialog.current!.showModal();
    const input = dialog.current!.querySelector("input");
    // Of an image, the tag is what usually changes.
    input?.setSelectionRange(input.value.lastIndexOf(":") + 1, input.value.length);
    (input ?? dialog.current!.querySelector<HTMLElement>(".cancel"))?.focus();
  }, []);
  const apply = async (event: Event) => {
    event.preventDefault();
    if (!isReady || typeof action === "string" || isApplying) return;
    setApplying(true);
    try {
      const request: ApplyRequest = { action, basis: plan.basis, confirmation: confirmation.trim() };
      const { warnings } = await post<ApplyResponse>("apply", request);
      onApplied({ title: plan.title, warnings });
      dialog.current?.close();
    } catch (error) {
      setRefusal((error as Error).message);
      if (error instanceof RequestError && error.status === CONFLICT) setAttempt(attempt + 1);
      setApplying(false);
    }
  };
  const edit = (event: Event) => {
    setValue((event.target as HTMLInputElement).value);
    setRefusal("");
  };
  return (
    <dialog ref={dialog} class="plan-dialog" aria-labelledby="plan-title" onClose={onClosed}>
      <form onSubmit={apply}>
        <h2 id="plan-title">
          {verb} <span class="muted">{object}</span>
        </h2>
        {field && (
          <label class="field">
            {field.label}
            <input
              type="text"
              inputMode={field.isNumber ? "numeric" : "text"}
              value={value}
              autocomplete="off"
              autocapitalize="off"
              spellcheck={false}
              onInput={edit}
            />
          </label>
        )}
        {choice.current && (
          <label class="field">
            {choice.current.label}
            <select class="select" value={value || choice.current.chosen} onChange={edit}>
              {!value && !choice.current.chosen && <option value="">Choose…</option>}
              {choice.current.options.map((option) => (
                <option key={option.value} value={option.value}>
                  {option.text}
                </option>
              ))}
            </select>
          </label>
        )}
        {refusal && <Failure text={refusal} />}
        <section class="plan" aria-label="Plan" aria-live="polite">
          {plan && <Plan {...plan} />}
          {failure && <Failure text={failure} />}
          {!plan && !failure && <p class="muted">{typeof action === "string" ? action : "Making the plan…"}</p>}
        </section>
        {plan?.confirmation !== undefined && (
          <label class="field">
            Type {plan.confirmation} to confirm
            <input
              type="text"
              value={confirmation}
              autocomplete="off"
              autocapitalize="off"
              spellcheck={false}
              onInput={(event) => setConfirmation(event.currentTarget.value)}
            />
          </label>
        )}
        <footer>
          <button type="button" class="button cancel" onClick={() => dialog.current!.close()}>
            Cancel
          </button>
          <button type="submit" class="button primary" aria-disabled={!isReady || isApplying}>
            {isApplying ? "Applying…" : verb}
          </button>
        </footer>
      </form>
    </dialog>
  );
}

function Plan({ changes, foldsChanges, effects, warnings, command }: ActionPlan) {
  return (
    <>
      {(changes.length > 0 || foldsChanges) && <h3>What changes</h3>}
      {!foldsChanges && <Changes changes={changes} />}
      {!foldsChanges && effects.length > 0 && <h3>What will happen</h3>}
      <ul>
        {effects.map((effect) => (
          <li key={effect}>{capital(effect)}</li>
        ))}
      </ul>
      {warnings.map((warning) => (
        <Notice key={warning} tone="warning">
          <Message text={warning} />
        </Notice>
      ))}
      {foldsChanges && changes.length > 0 && (
        <details class="more">
          <summary>The values before and after</summary>
          <Changes changes={changes} />
        </details>
      )}
      <h3>The same with tsctl</h3>
      <Command text={command} />
    </>
  );
}
