import type { RouteLink } from "../../views/route-links.js";

/** Links to a route's site. That is a user's program, so it learns nothing of the dashboard and cannot steer its tab. */
export function RouteName({ name, url }: RouteLink) {
  if (url === "") return <span>{name}</span>;
  return (
    <a href={url} target="_blank" rel="noopener noreferrer">
      {name}
    </a>
  );
}
