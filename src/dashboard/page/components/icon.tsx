/** Line icons on a grid of 20 by 20. They only accompany a text, so screen readers skip them. */

const circle = (x: number, y: number, radius: number): string =>
  `M${x - radius} ${y}a${radius} ${radius} 0 1 0 ${2 * radius} 0a${radius} ${radius} 0 1 0 ${-2 * radius} 0`;

const PATHS = {
  overview: "M3 3h5.5v7H3zM11.5 3H17v4h-5.5zM11.5 10H17v7h-5.5zM3 13h5.5v4H3z",
  services: "M10 2.5l7.5 4-7.5 4-7.5-4zM2.5 10l7.5 4 7.5-4M2.5 13.5l7.5 4 7.5-4",
  nodes: "M3 3.5h14v5H3zM3 11.5h14v5H3zM6 6h.01M6 14h.01",
  networks: `${circle(4.5, 10, 2)}${circle(15.5, 4.5, 2)}${circle(15.5, 15.5, 2)}M6.4 9l7.2-3.5M6.4 11l7.2 3.5`,
  ingress: `${circle(10, 10, 7.5)}M2.5 10h15M10 2.5c-4.2 4-4.2 11 0 15M10 2.5c4.2 4 4.2 11 0 15`,
  volumes: "M3.5 5c0-3.2 13-3.2 13 0s-13 3.2-13 0v10c0 3.2 13 3.2 13 0V5M3.5 10c0 3.2 13 3.2 13 0",
  traffic: "M2 10.5h3.5l2.5-7 4 13 2.5-6H18",
  history: `${circle(10, 10, 7.5)}M10 5.5V10l3 2`,
  person: `${circle(10, 6.5, 3)}M4 17a6 5 0 0 1 12 0`,
  pause: "M7 4.5v11M13 4.5v11",
  logs: "M3.5 5h13M3.5 10h13M3.5 15h8",
  search: `${circle(9, 9, 5.5)}M13 13l4 4`,
  copy: "M7.5 7.5H17V17H7.5zM12.5 4.5V3H3v9.5h1.5",
  check: "M4.5 10.5l3.5 3.5 7.5-8",
  right: "M7.5 4.5L13 10l-5.5 5.5",
  down: "M10 4v12M5 11l5 5 5-5",
  leave: "M8 3.5H3.5v13H8M13 6l4 4-4 4M17 10H8",
  system: "M2.5 4h15v9.5h-15zM7 17h6M10 13.5V17",
  light: `${circle(10, 10, 3)}M10 2v2M10 16v2M2 10h2M16 10h2M4.5 4.5l1.2 1.2M14.3 14.3l1.2 1.2M4.5 15.5l1.2-1.2M14.3 5.7l1.2-1.2`,
  dark: "M16.5 12A7 7 0 0 1 8 3.5a7 7 0 1 0 8.5 8.5z",
} as const;

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { readonly name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 20 20" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}

export function Logo() {
  return (
    <svg class="logo" viewBox="0 0 28 28" aria-hidden="true">
      <rect width="28" height="28" rx="7" />
      <path d="M14 5.5l3.9 2.25v4.5L14 14.5l-3.9-2.25v-4.5zM9.4 13.5l3.9 2.25v4.5L9.4 22.5l-3.9-2.25v-4.5zM18.6 13.5l3.9 2.25v4.5l-3.9 2.25-3.9-2.25v-4.5z" />
    </svg>
  );
}
