/** The building blocks of a screen. */
import type { ComponentChildren } from "preact";
import { useLayoutEffect } from "preact/hooks";
import type { Status, Tone } from "../../views/tone.js";
import { hrefOf, type Target, useRoute } from "../route.js";
import { Icon, type IconName } from "./icon.js";
import { Link } from "./link.js";
import { Badge, StatusIcon } from "./status.js";

interface Children {
  readonly children?: ComponentChildren;
}

interface PageHeaderProps extends Children {
  readonly title: string;
  /** The list that the object is in. */
  readonly parent?: { readonly title: string; readonly to: Target };
  readonly status?: Status;
  /** A line below the title. */
  readonly detail?: ComponentChildren;
}

/** The title of a screen and of its tab. Its children are the screen's actions. */
export function PageHeader({ title, parent, status, detail, children }: PageHeaderProps) {
  useLayoutEffect(() => {
    document.title = `${title} · tswarm`;
  }, [title]);
  return (
    <header class="page-header">
      <div class="page-title">
        {parent && (
          <p class="parent">
            <Link to={parent.to}>{parent.title}</Link>
            <Icon name="right" />
          </p>
        )}
        <div class="heading">
          <h1>{title}</h1>
          {status && <Badge tone={status.tone}>{status.text}</Badge>}
        </div>
        {detail && <p class="detail">{detail}</p>}
      </div>
      {children && <div class="actions">{children}</div>}
    </header>
  );
}

interface CardProps extends Children {
  readonly title?: string;
  /** What stands opposite the title. */
  readonly aside?: ComponentChildren;
  /** Tables and lists reach to the card's edges; other content needs padding. */
  readonly padded?: boolean;
}

export function Card({ title, aside, padded, children }: CardProps) {
  return (
    <section class="card" aria-label={title}>
      {(title || aside) && (
        <header>
          {title && <h2>{title}</h2>}
          {aside && <div class="aside">{aside}</div>}
        </header>
      )}
      {padded ? <div class="padded">{children}</div> : children}
    </section>
  );
}

/** Says that there is nothing to show. Its children say why, or how to change that. */
export function Empty({ title, icon, children }: Children & { readonly title: string; readonly icon?: IconName }) {
  return (
    <div class="empty">
      {icon && <Icon name={icon} />}
      <strong>{title}</strong>
      {children && <div>{children}</div>}
    </div>
  );
}

export function Notice({ tone, children }: Children & { readonly tone: Tone }) {
  return (
    <div class={`notice ${tone}`} role={tone === "error" || tone === "warning" ? "alert" : "status"}>
      <StatusIcon tone={tone} />
      <div>{children}</div>
    </div>
  );
}

/** Names and their values. Those without a value are left out. */
export function Facts({ facts }: { readonly facts: readonly (readonly [name: string, value: ComponentChildren])[] }) {
  return (
    <dl class="facts">
      {facts
        .filter(([, value]) => value || value === 0)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

interface StatProps extends Children {
  readonly label: string;
  readonly value: ComponentChildren;
  /** What follows the value in smaller type: "of 12 running". */
  readonly unit?: string;
  readonly to?: Target;
}

/** A large number. Several stand in an element of the class "stats". */
export function Stat({ label, value, unit, to, children }: StatProps) {
  const Tag = to ? "a" : "div";
  return (
    <Tag class="card stat" href={to && hrefOf(to)}>
      <span class="label">{label}</span>
      <span class="value">
        {value} {unit && <small>{unit}</small>}
      </span>
      {children}
    </Tag>
  );
}

/** Links to the tabs of an object, by their titles. The first is shown when the route names none of them. */
export function Tabs({
  tabs,
}: {
  readonly tabs: Readonly<Record<string, readonly [string, () => ComponentChildren]>>;
}) {
  const { view, id, stack, tab = "" } = useRoute();
  const names = Object.keys(tabs);
  const chosen = names.includes(tab) ? tab : names[0]!;
  return (
    <>
      <nav class="tabs" aria-label="Tabs">
        {names.map((name, at) => (
          <a
            key={name}
            href={hrefOf({ view, id, stack, tab: at === 0 ? "" : name })}
            aria-current={name === chosen ? "page" : undefined}
          >
            {tabs[name]![0]}
          </a>
        ))}
      </nav>
      <div key={chosen} class="sections">
        {tabs[chosen]![1]()}
      </div>
    </>
  );
}
