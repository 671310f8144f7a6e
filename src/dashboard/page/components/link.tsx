import type { ComponentChildren } from "preact";
import { hrefOf, type Target } from "../route.js";

interface LinkProps {
  readonly to: Target;
  readonly class?: string;
  readonly tabIndex?: number;
  readonly children: ComponentChildren;
}

export function Link({ to, children, ...rest }: LinkProps) {
  return (
    <a href={hrefOf(to)} {...rest}>
      {children}
    </a>
  );
}

/** The name of an object, which leads to its screen. */
export function NameLink({ view, id, name }: Readonly<Record<"view" | "id" | "name", string>>) {
  return (
    <Link class="name" to={{ view, id }}>
      {name}
    </Link>
  );
}
