/** The controls of a list that the server searches and pages. */
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import type { Page } from "../../views/paging.js";
import { formatCount } from "../format.js";
import { hrefOf, navigate, useRoute } from "../route.js";
import { Icon } from "./icon.js";
import { Empty } from "./layout.js";
import { Link } from "./link.js";

/** Each search opens a stream, so it waits for a pause in the typing. */
const PAUSE_MS = 150;

/** Edits the route's `q`. The key "/" moves the focus here. */
export function Search({ label }: { readonly label: string }) {
  const route = useRoute();
  const input = useRef<HTMLInputElement>(null);
  const timer = useRef<ReturnType<typeof setTimeout> | undefined>(undefined);
  useLayoutEffect(() => {
    if (timer.current === undefined) input.current!.value = route.q ?? "";
  }, [route.q]);
  useEffect(() => {
    const focus = (event: KeyboardEvent) => {
      if (event.key !== "/" || (event.target as Element).closest("input, select, dialog")) return;
      event.preventDefault();
      input.current?.focus();
    };
    addEventListener("keydown", focus);
    return () => {
      removeEventListener("keydown", focus);
      clearTimeout(timer.current);
    };
  }, []);
  const typed = () => {
    clearTimeout(timer.current);
    timer.current = setTimeout(() => {
      timer.current = undefined;
      navigate({ ...route, q: input.current!.value, page: "", before: "" }, { replace: true });
    }, PAUSE_MS);
  };
  return (
    <label class="search">
      <Icon name="search" />
      <input ref={input} type="search" placeholder={label} aria-label={label} maxLength={200} onInput={typed} />
    </label>
  );
}

export function NoMatch() {
  const route = useRoute();
  return (
    <Empty icon="search" title={`Nothing matches “${route.q}”`}>
      <Link to={{ ...route, q: "" }}>Clear the search</Link>
    </Empty>
  );
}

/** Links that set one parameter of the route, by their titles. The value "" is the default. */
export function Choice(props: { readonly name: string; readonly options: Readonly<Record<string, string>> }) {
  const route = useRoute();
  return (
    <div class="choice">
      {Object.entries(props.options).map(([value, title]) => (
        <a
          key={value}
          href={hrefOf({ ...route, [props.name]: value, page: "", before: "" })}
          aria-current={(route[props.name] ?? "") === value}
        >
          {title}
        </a>
      ))}
    </div>
  );
}

export function Pager({ page: { number, size, total } }: { readonly page: Page<unknown> }) {
  const route = useRoute();
  if (total <= size) return null;
  const last = Math.min(total, number * size);
  const step = (title: string, to: number, exists: boolean) => (
    <button type="button" class="button" disabled={!exists} onClick={() => navigate({ ...route, page: String(to) })}>
      {title}
    </button>
  );
  return (
    <nav class="card-footer" aria-label="Pages">
      <span class="muted">
        {formatCount((number - 1) * size + 1)}–{formatCount(last)} of {formatCount(total)}
      </span>
      {step("Previous", number - 1, number > 1)}
      {step("Next", number + 1, last < total)}
    </nav>
  );
}
