/** What is around every screen: the navigation, the session, and whether the data is live. */
import { useContext, useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { ShellData } from "../views/problems.js";
import { Actions } from "./actions/actions.js";
import { signOut } from "./api.js";
import { Icon, type IconName, Logo } from "./components/icon.js";
import { Card, Empty, Notice, PageHeader } from "./components/layout.js";
import { Link } from "./components/link.js";
import { Message } from "./components/message.js";
import { StatusIcon } from "./components/status.js";
import { Ago } from "./components/time.js";
import { capital, counted } from "./format.js";
import { Live, usePart, useStream } from "./live.js";
import { hrefOf, savedScroll, subjectOf, useRoute } from "./route.js";
import { SCREENS } from "./screens.js";
import { chooseTheme, storedTheme, type Theme } from "./theme.js";

/** The sections, each with the view of its single objects. */
const SECTIONS: readonly (readonly [view: IconName, ...details: string[]])[] = [
  ["overview"],
  ["services", "service", "task"],
  ["nodes", "node"],
  ["networks", "network"],
  ["ingress"],
  ["volumes"],
  ["traffic"],
  ["history"],
];

const NEXT_THEME: Readonly<Record<Theme, Theme>> = { system: "light", light: "dark", dark: "system" };

export function Shell({ onSignedOut }: { onSignedOut(reason: string, hadSession: boolean): void }) {
  const route = useRoute();
  const live = useStream(route, onSignedOut);
  const main = useRef<HTMLElement>(null);
  const subject = subjectOf(route);
  useArrival(subject, main);
  if (!live.session && !live.stale) return null;
  return (
    <Live.Provider value={live}>
      <button type="button" class="button skip" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <header class="sidebar">
        <a class="brand" href="?">
          <Logo />
          tswarm
        </a>
        <Navigation view={route.view ?? "overview"} />
        <Account
          onSignedOut={() => onSignedOut("you have signed out; to come back, open a new link or enter a token", true)}
        />
      </header>
      <main ref={main} tabIndex={-1} class={live.stale ? "content is-stale" : "content"}>
        {live.stale && (
          <div class="stale">
            <Notice tone="warning">
              <strong>This data may be out of date.</strong>
              <Message text={live.stale} />
              {live.liveAtMs !== undefined && (
                <span aria-hidden="true">
                  Last updated <Ago ms={live.liveAtMs} />.
                </span>
              )}
            </Notice>
          </div>
        )}
        <Actions subject={subject}>
          <Screen key={subject} view={route.view ?? "overview"} />
        </Actions>
      </main>
    </Live.Provider>
  );
}

/** Does what loading a page would: moves the focus to the new screen, and scrolls to its top or to where the user has left it. */
function useArrival(subject: string, main: { readonly current: HTMLElement | null }): void {
  useLayoutEffect(() => {
    main.current?.focus({ preventScroll: true });
    const top = savedScroll();
    scrollTo(0, top);
    if (top === 0) return undefined;
    // The screen is tall enough only once its data has arrived.
    const observer = new ResizeObserver(() => {
      scrollTo(0, top);
      if (scrollY >= top - 1) observer.disconnect();
    });
    observer.observe(document.body);
    const timer = setTimeout(() => observer.disconnect(), 2000);
    return () => {
      clearTimeout(timer);
      observer.disconnect();
    };
  }, [subject]);
}

function Screen({ view }: { readonly view: string }) {
  const [error] = useErrorBoundary(reportError);
  if (error) return <Notice tone="error">This view cannot be shown: {String(error)}. Reload the page.</Notice>;
  const Found = Object.hasOwn(SCREENS, view) ? SCREENS[view] : undefined;
  if (Found) return <Found />;
  return (
    <>
      <PageHeader title="Not found" />
      <Card>
        <Empty icon="search" title="There is no such view">
          <Link to={{}}>Go to the overview</Link>
        </Empty>
      </Card>
    </>
  );
}

function Navigation({ view }: { readonly view: string }) {
  const { problems = 0, errors = 0 } = usePart<ShellData>("shell").data ?? {};
  return (
    <nav aria-label="Sections">
      {SECTIONS.map((views) => {
        const [name] = views;
        const href = hrefOf(name === "overview" ? {} : { view: name });
        return (
          <a key={name} href={href} aria-current={views.includes(view) ? "page" : undefined}>
            <Icon name={name} />
            <span>{capital(name)}</span>
            {name === "overview" && problems > 0 && (
              <span
                class={`count ${errors > 0 ? "error" : "warning"}`}
                role="img"
                aria-label={counted(problems, "problem")}
              >
                {problems > 99 ? "99+" : problems}
              </span>
            )}
          </a>
        );
      })}
    </nav>
  );
}

function Account({ onSignedOut }: { onSignedOut(): void }) {
  const { session, stale } = useContext(Live);
  const [theme, setTheme] = useState(storedTheme);
  const switchTheme = () => {
    chooseTheme(NEXT_THEME[theme]);
    setTheme(NEXT_THEME[theme]);
  };
  return (
    <div class="account">
      <p class="liveness">
        <StatusIcon tone={stale ? "warning" : "ok"} />
        {stale ? "Out of date" : "Live"}
      </p>
      <p class="user">
        <strong>{session?.name}</strong>
        <span class="muted">{capital(session?.role ?? "")}</span>
      </p>
      <button type="button" class="icon-button" title={`Theme: ${theme}`} onClick={switchTheme}>
        <Icon name={theme} />
      </button>
      <button type="button" class="icon-button" title="Sign out" onClick={() => signOut().then(onSignedOut)}>
        <Icon name="leave" />
      </button>
    </div>
  );
}
