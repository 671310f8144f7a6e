import type { ComponentChildren } from "preact";
import type { RouteLink } from "../../views/route-links.js";

/** Links to a route's site. That is a user's program, so it learns nothing of the dashboard and cannot steer its tab. */
export function RouteName({ name, url }: RouteLink) {
  if (url === "") return <span>{breakable(name)}</span>;
  return (
    <a href={url} target="_blank" rel="noopener noreferrer">
      {breakable(name)}
    </a>
  );
}

/** Lets a narrow column break a name before its dots and slashes and after its underscores, rather than anywhere. */
export function breakable(name: string): ComponentChildren {
  return name.split(/(?=[./])|(?<=_)/).flatMap((part, at) => (at === 0 ? [part] : [<wbr key={at} />, part]));
}
